// Package emulator is a BMC with as much of Redfish as it takes to read and switch power. The lab serves it for its machines.
package emulator

import (
	"crypto/subtle"
	"encoding/json"
	"net/http"
	"slices"
)

// System is one machine.
type System struct {
	ID, UUID string
	On       bool
}

// BMC manages systems. Its functions are called concurrently.
type BMC struct {
	User, Password string
	Systems        func() ([]System, error)
	Switch         func(id string, on bool) error
}

const (
	root    = "/redfish/v1/"
	systems = root + "Systems"
	reset   = "/Actions/ComputerSystem.Reset"
)

type object = map[string]any

// Handler serves the BMC. As Redfish demands, the root needs no login.
func (b BMC) Handler() http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("GET "+root+"{$}", func(w http.ResponseWriter, _ *http.Request) {
		send(w, object{"@odata.id": root, "Id": "RootService", "RedfishVersion": "1.6.0", "Systems": object{"@odata.id": systems}})
	})
	mux.HandleFunc("GET "+systems, b.guard(list))
	mux.HandleFunc("GET "+systems+"/{id}", b.guard(show))
	mux.HandleFunc("POST "+systems+"/{id}"+reset, b.guard(b.reset))
	return mux
}

// guard checks the login, and finds the systems that the path names: one, or all.
func (b BMC) guard(next func(http.ResponseWriter, *http.Request, []System)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if user, password, _ := r.BasicAuth(); user != b.User || subtle.ConstantTimeCompare([]byte(password), []byte(b.Password)) != 1 {
			w.Header().Set("WWW-Authenticate", `Basic realm="Redfish"`)
			http.Error(w, "wrong user or password", http.StatusUnauthorized)
			return
		}
		all, err := b.Systems()
		id := r.PathValue("id")
		switch i := slices.IndexFunc(all, func(s System) bool { return s.ID == id }); {
		case err != nil:
			http.Error(w, err.Error(), http.StatusInternalServerError)
		case id == "":
			next(w, r, all)
		case i < 0:
			http.NotFound(w, r)
		default:
			next(w, r, all[i:i+1])
		}
	}
}

func list(w http.ResponseWriter, _ *http.Request, all []System) {
	members := []object{}
	for _, s := range all {
		members = append(members, object{"@odata.id": systems + "/" + s.ID})
	}
	send(w, object{"@odata.id": systems, "Members": members, "Members@odata.count": len(members)})
}

func show(w http.ResponseWriter, _ *http.Request, one []System) {
	s, power := one[0], "Off"
	if s.On {
		power = "On"
	}
	send(w, object{
		"@odata.id": systems + "/" + s.ID, "Id": s.ID, "Name": s.ID, "UUID": s.UUID, "PowerState": power,
		"Actions": object{"#ComputerSystem.Reset": object{
			"target": systems + "/" + s.ID + reset, "ResetType@Redfish.AllowableValues": []string{"On", "ForceOff"},
		}},
	})
}

func (b BMC) reset(w http.ResponseWriter, r *http.Request, one []System) {
	var asked struct{ ResetType string }
	if err := json.NewDecoder(http.MaxBytesReader(w, r.Body, 4096)).Decode(&asked); err != nil || asked.ResetType != "On" && asked.ResetType != "ForceOff" {
		http.Error(w, "expected the ResetType On or ForceOff", http.StatusBadRequest)
		return
	}
	if err := b.Switch(one[0].ID, asked.ResetType == "On"); err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	w.WriteHeader(http.StatusNoContent)
}

func send(w http.ResponseWriter, o object) {
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(o) // fails only if the client has left
}
