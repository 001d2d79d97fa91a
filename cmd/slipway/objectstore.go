package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path"
	"path/filepath"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/slipway/slipway/bootstrap/state/desired"
	"github.com/slipway/slipway/internal/backup/schedule"
	"github.com/slipway/slipway/internal/backup/store"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/sanitize"
	"github.com/slipway/slipway/internal/base/scratch"
	"github.com/slipway/slipway/internal/config"
)

// objectFlags say how an object store is reached, for verbs that take s3://BUCKET/… where others take a path.
type objectFlags struct {
	endpoint, region, credentials, ca string
	insecure                          bool
	trusted                           []byte // the cluster's CA for the store, unless ca names one
	set                               *pflag.FlagSet
}

func (f *objectFlags) add(cmd *cobra.Command) {
	flags := cmd.Flags()
	f.set = flags
	flags.StringVar(&f.endpoint, "s3-endpoint", "s3.amazonaws.com", "host of the object store, with its port if it is not the default")
	flags.StringVar(&f.credentials, "s3-credentials", "", "file, pipe or env:NAME with the object store's credentials, in the format of AWS's shared credentials")
	flags.StringVar(&f.region, "s3-region", "", "region of the object store (default: from its name, or from its answer)")
	flags.StringVar(&f.ca, "s3-ca", "", "file with the object store's certificate authority, PEM (default: the system's)")
	flags.BoolVar(&f.insecure, "s3-insecure", false, "use plain HTTP for the object store")
	_ = cmd.MarkFlagFilename("s3-credentials") // fails only for a flag that does not exist
}

// inherit takes what the flags leave open from the s3 block of c, which may be nil, if place is in its bucket. The
// block's credentials go to no other endpoint than its own.
func (f *objectFlags) inherit(c *config.Cluster, place string) error {
	b, isObject, err := store.ParseBucket(place)
	if err != nil || !isObject || c == nil || c.Backup == nil || c.Backup.S3 == nil {
		return wrongFlags(err)
	}
	s3 := c.Backup.S3
	isElsewhere := f.set.Changed("s3-endpoint") && f.endpoint != s3.Endpoint
	if s3.Bucket != b.Name || isElsewhere {
		return nil
	}
	f.endpoint, f.region = s3.Endpoint, cmp.Or(f.region, s3.Region)
	if !f.set.Changed("s3-insecure") {
		f.insecure = s3.Insecure
	}
	if f.credentials != "" {
		f.ca = cmp.Or(f.ca, s3.CA)
		return nil
	}
	known, err := desired.ReadObjectStore(c)
	if known.Credentials != nil {
		f.credentials, f.trusted = cmp.Or(s3.Credentials, schedule.CredentialsPath), known.CA
	}
	return wrongFlags(err)
}

// bucket is the store that s3://BUCKET/PREFIX names; ok is false for any other place.
func (f *objectFlags) bucket(place string) (s store.Store, ok bool, err error) {
	b, ok, err := store.ParseBucket(place)
	if err != nil || !ok {
		return nil, ok, wrongFlags(err)
	}
	if f.credentials == "" {
		return nil, true, wrongFlags(fmt.Errorf("%s: name the file with the object store's credentials: --s3-credentials FILE", place))
	}
	b.Endpoint, b.Region, b.Insecure, b.CA = f.endpoint, f.region, f.insecure, f.trusted
	if f.ca != "" {
		if b.CA, err = os.ReadFile(f.ca); err != nil {
			return nil, true, wrongFlags(fmt.Errorf("--s3-ca: %w", err))
		}
	}
	s, err = store.S3(b, f.credentials)
	return s, true, wrongFlags(err)
}

func wrongFlags(err error) error {
	if err == nil {
		return nil
	}
	return exit.Wrap(err).WithCode(exit.Input)
}

// fetched is the file at a path, or a copy of the object at s3://BUCKET/KEY in a folder that only this user can look into; done deletes the copy.
func (f *objectFlags) fetched(ctx context.Context, place string) (file string, done func() error, err error) {
	nothing := func() error { return nil }
	b, ok, err := store.ParseBucket(place)
	if err != nil || !ok {
		return place, nothing, wrongFlags(err)
	}
	name := path.Base(b.Prefix)
	if b.Prefix == "" {
		return "", nothing, wrongFlags(fmt.Errorf("%s names a bucket and no backup in it: expected s3://BUCKET/KEY; `slipway backup list %s` lists them", place, sanitize.ShellWord(place)))
	}
	folder := ""
	if dir := path.Dir(b.Prefix); dir != "." {
		folder = "/" + dir
	}
	s, _, err := f.bucket("s3://" + b.Name + folder)
	if err != nil {
		return "", nothing, err
	}
	temp := os.TempDir()
	dir, err := scratch.New(temp, "slipway-fetch-")
	if err != nil {
		return "", nothing, err
	}
	file = dir.Path(filepath.Base(name))
	free, err := scratch.FreeBytes(temp)
	if err != nil {
		return "", nil, errors.Join(err, dir.Remove())
	}
	// How large it is, only its end tells for sure. It may take what is free, but for what others need.
	if err := store.Fetch(ctx, s, name, file, free-scratch.ReservedBytes); err != nil {
		err = errors.Join(err, dir.Remove())
		if errors.Is(err, store.ErrTooLarge) {
			err = fmt.Errorf("there is no room for %s in %s: %d MB are free on its file system, of which %d stay free for others: name another folder in the variable TMPDIR",
				place, temp, free>>20, int64(scratch.ReservedBytes)>>20)
		}
		if errors.Is(err, os.ErrNotExist) {
			err = wrongFlags(err)
		}
		return "", nothing, err
	}
	return file, dir.Remove, nil
}
