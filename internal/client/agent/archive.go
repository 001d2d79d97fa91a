package agent

import (
	"bytes"
	"context"
	"encoding/json"
	"io"
	"os"

	"github.com/slipway/slipway/internal/client/host"
)

// mostObjects is how many bytes of JSON a control plane may answer with.
const mostObjects = 2 << 30

// ReadArchive sends an archive to a control plane, for verify.ReadSent. The objects go into what out points to.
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
	answer := host.Answer{Most: mostObjects}
	if err := a.call(ctx, io.MultiReader(bytes.NewReader(text), in), &answer, "read-archive"); err != nil {
		return err
	}
	return json.Unmarshal(answer.Bytes(), out)
}
