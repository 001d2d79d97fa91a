package config

import (
	"github.com/hashicorp/hcl/v2"

	"github.com/slipway/slipway/internal/config/hclfile"
	"github.com/slipway/slipway/internal/config/kubeversion"
)

// draft is a [Cluster] that is being read, with the source positions that checks across blocks need.
type draft struct {
	*hclfile.Reader
	*Cluster
	opts       LoadOptions
	file       *hclfile.Block
	clusterAt  hcl.Range
	endpointAt hcl.Range
	podsAt     hcl.Range
	servicesAt hcl.Range
	nodes      []place // by index of Nodes
	// unsure is set when the load balancer or the endpoint could not be read.
	unsure bool
	// partial is set when a node could not be read, so that counting nodes would only mislead.
	partial bool
}

// assemble reads all blocks of the file, then checks what concerns several of them. It returns nil if the file cannot
// be parsed.
func assemble(r *hclfile.Reader, path string, opts LoadOptions) *Cluster {
	file := r.Read()
	if file == nil {
		return nil
	}
	if opts.Minors == nil {
		opts.Minors = kubeversion.Known()
	}
	d := &draft{Reader: r, Cluster: &Cluster{File: path}, opts: opts, file: file, clusterAt: file.DefRange}
	top := r.Section(file, nil)
	d.readCluster(top)
	d.readLoadBalancer(top.Sub("load_balancer"))
	d.SSH = d.readSSH(top.Sub("ssh"), defaultSSH())
	d.PKI = readPKI(top.Sub("pki"))
	d.Etcd = readEtcd(top.Sub("etcd"))
	d.readComponents(top)
	d.PodSecurity = readPodSecurity(top.Sub("pod_security"))
	d.Audit = readAudit(top.Sub("audit"))
	d.Volumes = readVolumes(top.Sub("volumes"))
	d.readCloud(top.Sub("cloud"))
	d.Metrics = top.Sub("metrics").Block != nil
	d.readRegistries(top)
	d.Proxy = readProxy(top.Sub("proxy"))
	d.Upgrade = readUpgrade(top.Sub("upgrade"))
	d.Drill = readDrill(top.Sub("drill"))
	d.Backup = d.readBackup(top.Sub("backup"))
	d.readNodes()
	d.readGroups(top, "kubelet", d.readKubelet)
	d.readGroups(top, "containerd", func(g NodeGroup, s hclfile.Section) { d.Containerd = append(d.Containerd, readOverlay(g, s)...) })
	d.readRuntimes(top)
	d.readNetwork(top.Sub("network"))
	d.dropRepeatedFields()
	d.readFirewall(top.Sub("firewall"))
	d.readAddressPools(top)
	d.Forwards = readForwards(top.Sub("dns"), d.Network)
	d.readAddons(top)
	d.readHosts(top)
	d.readOIDC(top)
	d.Charts = readCharts(top)
	d.checkNodes()
	d.checkDataDirectories()
	d.checkCounts()
	d.checkEndpoint()
	d.checkRanges()
	d.checkListeners()
	d.checkFlagFiles()
	d.digest, d.sources = r.Digest(), r.Sources()
	return d.Cluster
}
