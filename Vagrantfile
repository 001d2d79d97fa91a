# Machines to try Slipway on: three control planes and two workers in VMs (docs/manual/vagrant.md).
#
#   vagrant up
#   slipway apply -f build/vagrant/cluster.hcl
#
# Environment, the same for every vagrant command:
#
#   SLIPWAY_CONTROL_PLANES  3                   1, 3, 5 or 7
#   SLIPWAY_WORKERS         2                   0 to 50
#   SLIPWAY_KUBERNETES      1.37.3              version of the bundle that you have
#   SLIPWAY_PROXY           nftables            kube-proxy's mode: nftables, iptables or ipvs
#   SLIPWAY_MEMORY          2048                MiB for each machine
#   SLIPWAY_CPUS            2                   processors for each machine
#   SLIPWAY_NETWORK         192.168.56          first three octets of the private network
#   SLIPWAY_INVENTORY       build/vagrant       folder that the cluster's file is written into
#   SLIPWAY_BOX             debian/bookworm64   a box of Debian for your provider
#   SLIPWAY_DRIVER          kvm                 libvirt's: qemu for machines without hardware virtualisation

require "fileutils"
require "pathname"

control_planes = Integer(ENV.fetch("SLIPWAY_CONTROL_PLANES", "3"))
workers        = Integer(ENV.fetch("SLIPWAY_WORKERS", "2"))
subnet         = ENV.fetch("SLIPWAY_NETWORK", "192.168.56")
memory         = Integer(ENV.fetch("SLIPWAY_MEMORY", "2048"))
kubernetes     = ENV.fetch("SLIPWAY_KUBERNETES", "1.37.3")
cpus           = Integer(ENV.fetch("SLIPWAY_CPUS", "2"))
abort "SLIPWAY_CONTROL_PLANES is #{control_planes}, expected 1, 3, 5 or 7: etcd decides by majority" unless [1, 3, 5, 7].include?(control_planes)
abort "SLIPWAY_WORKERS is #{workers}, expected 0 to 50" unless (0..50).cover?(workers)

described = Struct.new(:name, :role, :address)
machines  = (1..control_planes).map { |i| described.new("cp-#{i}", "control-plane", "#{subnet}.#{10 + i}") } +
            (1..workers).map { |i| described.new("w-#{i}", "worker", "#{subnet}.#{20 + i}") }

# Slipway looks for a bundle where it is run; the file names the one that was built here, so that it can be run anywhere.
inventory = Pathname.new(ENV.fetch("SLIPWAY_INVENTORY", "build/vagrant")).expand_path(__dir__)
bundle    = Pathname.glob(File.join(__dir__, "build", "slipway-#{kubernetes}-*.bundle")).first

cluster = <<~HCL
  # Written by `vagrant up`, which overwrites it: to change the cluster, change the environment (see Vagrantfile) or a copy.
  cluster "vagrant" {
    kubernetes = "#{kubernetes}"
    endpoint   = "#{subnet}.100:6443"
    #{"bundle     = \"#{bundle.relative_path_from(inventory)}\"" if bundle}
  }

  # On the private network: the interface with the node's address gets it.
  load_balancer "vip" {}

  # The machines share one disk, which is slow for etcd while all of them write.
  etcd {
    allow_slow_disk = true
  }

  network {
    proxy = "#{ENV.fetch("SLIPWAY_PROXY", "nftables")}"
  }

  ssh {
    user        = "vagrant"
    known_hosts = "known_hosts"
  }
HCL
machines.each do |m|
  cluster << <<~HCL

    node "#{m.name}" {
      role    = "#{m.role}"
      address = "#{m.address}"
      ssh {
        private_key = "keys/#{m.name}"
      }
    }
  HCL
end

# The inventory: the cluster's file, the keys that Vagrant logs in with, and the host keys that the machines tell through it.
# Machines come up in parallel, so it is changed under a lock.
change_inventory = lambda do |&change|
  FileUtils.mkdir_p(inventory.join("keys"))
  File.open(inventory.join("lock"), File::CREAT | File::RDWR) do |lock|
    lock.flock(File::LOCK_EX)
    known_hosts = inventory.join("known_hosts")
    known_hosts.write(change.call(known_hosts.exist? ? known_hosts.readlines : []).join)
    inventory.join("cluster.hcl").write(cluster)
  end
end

Vagrant.configure("2") do |config|
  config.vm.box          = ENV.fetch("SLIPWAY_BOX", "debian/bookworm64")
  config.vm.boot_timeout = 900
  config.vm.synced_folder ".", "/vagrant", disabled: true

  config.vm.provider "libvirt" do |libvirt|
    libvirt.memory = memory
    libvirt.cpus   = cpus
    libvirt.driver = ENV.fetch("SLIPWAY_DRIVER", "kvm")
    libvirt.cpu_mode = "maximum" if libvirt.driver == "qemu"
    libvirt.disk_driver cache: "unsafe" # etcd syncs all the time, and these machines may be lost with the one that they run on
  end
  config.vm.provider "virtualbox" do |virtualbox|
    virtualbox.memory = memory
    virtualbox.cpus   = cpus
  end

  machines.each do |m|
    config.vm.define m.name do |node|
      node.vm.hostname = m.name
      # The first interface is Vagrant's; the cluster has this one. In libvirt it leads nowhere but to the others and to the host.
      node.vm.network "private_network", ip: m.address, libvirt__network_name: "slipway", libvirt__forward_mode: "none", libvirt__dhcp_enabled: false

      node.trigger.after [:up, :reload] do |trigger|
        trigger.info = "writing #{m.name} into build/vagrant"
        trigger.ruby do |_, machine|
          host_keys = +""
          machine.communicate.execute("cat /etc/ssh/ssh_host_*_key.pub") { |stream, data| host_keys << data if stream == :stdout }
          change_inventory.call do |lines|
            FileUtils.ln_sf(machine.ssh_info[:private_key_path].first, inventory.join("keys", m.name))
            lines.reject { |l| l.start_with?("#{m.address} ") } + host_keys.lines.map { |l| "#{m.address} #{l.split.first(2).join(" ")}\n" }
          end
        end
      end

      # With its machines the cluster is gone, and its keys are of no use to others of the same names.
      node.trigger.after :destroy do |trigger|
        trigger.ruby do |_, _machine|
          left = []
          change_inventory.call do |lines|
            FileUtils.rm_f(inventory.join("keys", m.name))
            left = lines.reject { |l| l.start_with?("#{m.address} ") }
          end
          FileUtils.rm_rf(inventory) if left.empty?
        end
      end
    end
  end
end
