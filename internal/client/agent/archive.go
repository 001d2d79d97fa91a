package agent

import (
	"bytes"
	"context"
	"encoding/json"
	"io"
	"os"

	"github.com/slipway/slipway/internal/client/host"
)

// maxObjectsSize is the largest response to [Agent.ReadArchive], in bytes of JSON.
const maxObjectsSize = 2 << 30

// ReadArchive streams a backup archive from the local file to the control plane, which reads the Kubernetes objects
// that query selects. It decodes the JSON response into out.
func (a *Agent) ReadArchive(ctx context.Context, query any, file string, out any) error {
	text, err := json.Marshal(query)
	if err != nil {
		return err
	}
	in, err := os.Open(file)
	if err != nil {
		return err
	}
	defer in.Close()
	answer := host.LimitedBuffer{Limit: maxObjectsSize}
	if err := a.call(ctx, io.MultiReader(bytes.NewReader(text), in), &answer, "read-archive"); err != nil {
		return err
	}
	return json.Unmarshal(answer.Bytes(), out)
}

// ListArchives lists the backup archives in a directory of the machine, and decodes the JSON list into out.
func (a *Agent) ListArchives(ctx context.Context, folder string, out any) error {
	return a.request(ctx, folder, out, "archives")
}
