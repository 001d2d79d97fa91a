// Package migrate converts what earlier versions of Slipway have stored into today's form. It works on bytes and plain
// data, and does no I/O, so that every reader can call it. What has today's form already passes unchanged.
//
// Each earlier format has a fixture in testdata, under the name of the commit whose code has written it. Fixtures never
// change.
package migrate
