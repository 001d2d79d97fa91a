// Package join builds a cluster by hand: its commands run on the machine that they change, without SSH. It implements
// slipway init ([PrepareInit]), join ([Join]), reset ([Reset]), token ([CreateToken]) and export ([Export]). Most file
// names start with the command that they serve.
package join
