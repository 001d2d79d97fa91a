package undelete

import (
	"net"
	"slices"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
)

// assignAddresses keeps the old cluster IP and node ports of a missing Service, unless another Service uses them now.
// An existing Service keeps its current IP.
func (p *Plan) assignAddresses(s *step) {
	wanted := s.want.table("spec")
	if s.is != nil && hasAddress(s.is) && hasAddress(s.want) {
		wanted["clusterIP"], wanted["clusterIPs"] = s.is.get("spec", "clusterIP"), s.is.get("spec", "clusterIPs")
	}
	for _, other := range p.live.byKind["Service"] {
		if other == s.is {
			continue
		}
		for _, address := range clusterIPs(other) {
			if slices.Contains(clusterIPs(s.want), address) {
				s.note("it gets another cluster IP: %s has %s now", other.ID(), address)
				drop(wanted, "clusterIP", "clusterIPs")
			}
		}
		for _, own := range nodePorts(s.want) {
			if slices.ContainsFunc(nodePorts(other), func(taken nodePort) bool { return taken.number == own.number }) {
				s.note("it gets another node port: %s has %d now", other.ID(), own.number)
				drop(own.in, own.field)
			}
		}
	}
	if len(s.Notes) > 0 {
		s.wave++ // or it might be given what another missing Service is to get back
	}
	for _, external := range s.was.tables("status", "loadBalancer", "ingress") {
		if s.is == nil && external["ip"] != nil {
			s.note("its external address was %s, and may be another now", external["ip"])
		}
	}
}

func hasAddress(service *Object) bool { return net.ParseIP(service.text("spec", "clusterIP")) != nil }

// clusterIPs returns the addresses of a Service: two with dual stack, and none if it is headless.
func clusterIPs(service *Object) []string {
	if !hasAddress(service) {
		return nil
	}
	all, _, _ := unstructured.NestedStringSlice(service.Object, "spec", "clusterIPs")
	return slices.Compact(append([]string{service.text("spec", "clusterIP")}, all...))
}

// nodePort is a field of a Service.
type nodePort struct {
	in     map[string]any
	field  string
	number int64
}

func nodePorts(service *Object) (out []nodePort) {
	for _, in := range append(service.tables("spec", "ports"), service.table("spec")) {
		for _, field := range []string{"nodePort", "healthCheckNodePort"} {
			if number, ok := in[field].(int64); ok {
				out = append(out, nodePort{in, field, number})
			}
		}
	}
	return out
}
