package look

import "testing"

func TestFoldedTable(t *testing.T) {
	head, rows := []string{"node", "groups", "port", "file"}, [][]string{{"cp-1", "", "6443", "/etc/a.crt"}, {"cp-2", "", "", ""}}
	for width, want := range map[int]string{
		80: "NODE  PORT  FILE\ncp-1  6443  /etc/a.crt\ncp-2\n",
		20: "NODE  PORT\ncp-1  6443\n  file /etc/a.crt\ncp-2\n",
	} {
		if got := New(false, true).foldedTable(head, rows, width); got != want {
			t.Errorf("at %d columns, got\n%swant\n%s", width, got, want)
		}
	}
}
