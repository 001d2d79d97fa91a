package diagnose

func checkAPIServices(e *Evidence) (out []*finding) {
	for _, a := range e.APIServices.Items {
		c := a.Unavailable()
		if c == nil {
			continue
		}
		at := a.Spec.Service
		f := failure(apiService.of(a.Metadata.Name), "APIService %s is unavailable", a.Metadata.Name).seen(c.Reason+": "+c.Message).
			since(c.LastTransitionTime.Time).maybeFrom(service.of(at.Namespace+"/"+at.Name), paths.of(anyOne)).
			fix("slipway doctor service %s -n %s; if it is gone for good: kubectl delete apiservice %s", word(at.Name), word(at.Namespace), a.Metadata.Name)
		if s := find(e.Services.Items, at.Namespace, at.Name); s != nil {
			f.maybeFrom(configOf(s)...)
			for _, p := range newServiceCase(e, s).all {
				f.maybeFrom(readiness.of(p.Spec.NodeName))
			}
		}
		out = append(out, f)
	}
	return out
}
