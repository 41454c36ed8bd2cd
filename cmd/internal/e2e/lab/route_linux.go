package lab

import "fmt"

// Attract makes the router of a Rented network send the packets for a further address to the machine, as a provider
// does with a floating address. Any goroutine can call it.
func (m *Machine) Attract(address string) error {
	script := fmt.Sprintf("at %s ip route replace %s via %s dev to-%s onlink", m.network.router, address, m.Address(), m.Name)
	if out, err := NetworkCommand(m.lab.name, script).CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w\n%s", script, err, out)
	}
	return nil
}
