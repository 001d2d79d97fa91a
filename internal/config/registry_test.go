package config

import (
	"strings"
	"testing"
)

func TestLoginNeedsTLSOnlyAtItsHost(t *testing.T) {
	withMirror := func(host, mirror string, more ...string) string {
		return source(t, withTwoNodes(`registry "`+host+`" {
  mirrors       = ["`+mirror+`"]
  user          = "ann"
  password_file = "env:PASSWORD"
`+strings.Join(more, "\n")+`
}`))
	}
	options := LoadOptions{NoSSH: true, SkipSecrets: true}
	load(t, withMirror("docker.io", "http://10.0.0.9:5000"), options)
	refused(t, withMirror("r.example.com", "http://r.example.com"), options, "Login without encryption")
	refused(t, withMirror("docker.io", "http://registry-1.docker.io"), options, "Login without encryption")
	load(t, withMirror("r.example.com", "http://r.example.com", "unencrypted_login = true"), options)
}
