package files

import (
	"io/fs"
	"syscall"
)

// Stamp holds the metadata that changes whenever a file's content does, so that an unchanged file need not be hashed
// again. User space cannot set ctime back.
type Stamp struct {
	Size  int64  `json:"size"`
	MTime int64  `json:"mtime"` // nanoseconds
	CTime int64  `json:"ctime"` // nanoseconds
	Inode uint64 `json:"inode"`
}

// StampOf returns the [Stamp] of a file.
func StampOf(info fs.FileInfo) Stamp {
	st := info.Sys().(*syscall.Stat_t)
	return Stamp{Size: st.Size, MTime: st.Mtim.Nano(), CTime: st.Ctim.Nano(), Inode: st.Ino}
}
