// Package lab runs Debian machines for tests that need whole servers. Each machine has systemd as process 1, in its own
// namespaces and control groups. A lab has three machines, HAProxy without retries in front of them, and a client
// outside their network. It has no link to the host and no name server, so several labs can run at once.
//
//	l := lab.New(t, lab.Options{})
//	l.Install(program) // n1, n2 and n3 are each master, node and ingress
//	n1, n2 := l.Machines[0], l.Machines[1]
//	n1.Upload("testdata/site.hcl", "site/main.hcl")
//	n1.Run("berth -C site apply --auto-approve")
//
//	reads := l.Client.StartReads("http://site.test/")
//	cut := time.Now()
//	n2.CutPower()
//	n2.Boot()
//	failed := reads.Stop().Since(cut).Failed()
//
// A machine that is off answers nothing, so its peers get no reset, no ICMP error and no failed ARP request. Methods
// without an error result fail the test, so call them from its goroutine. The lab is removed when the test ends, even
// if its process is killed. [New] has the requirements, and [Machine] the differences from real servers.
//
// A [Workstation] manages the machines through sshd and sudo, as their owner would.
//
// For trials by hand, -lab.keep keeps a lab running after its test, until the time is over or you press Ctrl-C. The
// test prints the commands that open a shell on a machine and send a request as the client.
//
//	go test ./cmd/internal/e2e/clusters -v -timeout 0 -run '^TestLab$' -lab.keep 1h -lab.debian 13
//
//tier:long
package lab
