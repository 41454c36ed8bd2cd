package detect

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

const (
	portHint = "Name the port on which the application serves HTTP, such as --port 8080."
	// listeningOption finds the port in the command line of a server.
	listeningOption = `(?:(?:--bind|-b|runserver)[ =][\d.:\[\]]*:|--port[ =])(\d+)`
)

// otherPorts are those of HTTPS, and of Caddy's administration.
var otherPorts = []int{443, 8443, 2019}

func (s *survey) choosePort() error {
	if s.app.Port = s.Port; s.Port != 0 {
		return nil
	}
	port, unknown := s.findPort()
	if unknown == nil {
		s.app.Port = port
		s.assume("The application serves HTTP on port %d (--port).", port)
		return nil
	}
	answer, err := s.ask("On which port does the application serve HTTP?", checkPort)
	if err != nil {
		return err
	}
	if answer == "" {
		return unknown
	}
	s.app.Port = portNumber(answer)
	return nil
}

func checkPort(answer string) error {
	if portNumber(answer) == 0 {
		return invalid(fmt.Sprintf("%q is not a port", answer), "Use a number from 1 to 65535.")
	}
	return nil
}

// findPort prefers the only port of EXPOSE. Other hints choose among several, or stand in for a missing instruction.
func (s *survey) findPort() (int, error) {
	exposed, err := httpPorts(s.stage.exposed)
	if err != nil {
		return 0, err
	}
	if len(exposed) == 1 {
		return exposed[0], nil
	}
	if len(exposed) == 0 && strings.Contains(s.stage.from, "fpm") {
		return 0, invalid("the base image "+s.stage.from+" serves FastCGI and not HTTP", "Use a variant with a web server, such as apache. If your image adds one, name its port with --port.")
	}
	for _, port := range s.likelyPorts() {
		if port != 0 && (len(exposed) == 0 || slices.Contains(exposed, port)) {
			return port, nil
		}
	}
	if len(exposed) == 0 {
		return 0, invalid("the final stage of the Dockerfile has no EXPOSE instruction with a port for HTTP", portHint)
	}
	return 0, invalid(fmt.Sprintf("the Dockerfile exposes several ports, such as %d and %d", exposed[0], exposed[1]), portHint)
}

// likelyPorts begins with the most reliable hint. A missing hint is 0.
func (s *survey) likelyPorts() (ports []int) {
	if option := regexp.MustCompile(listeningOption).FindStringSubmatch(s.startCommand()); option != nil {
		ports = append(ports, portNumber(option[1]))
	}
	ports = append(ports, portNumber(s.stage.env["PORT"]))
	if inherited, _ := httpPorts(s.stage.basePorts); len(inherited) == 1 {
		ports = append(ports, inherited[0])
	}
	for _, m := range s.matches {
		ports = append(ports, m.port)
	}
	return ports
}

// httpPorts returns the sorted ports among the arguments of EXPOSE that may serve plain HTTP.
func httpPorts(exposed []string) (ports []int, _ error) {
	for _, word := range exposed {
		number, protocol, _ := strings.Cut(strings.ToLower(word), "/")
		switch port := portNumber(number); {
		case protocol == "udp" || protocol == "sctp":
		case port == 0:
			return nil, invalid(fmt.Sprintf("the Dockerfile exposes %q, which is not a port number", word), portHint)
		case !slices.Contains(otherPorts, port):
			ports = append(ports, port)
		}
	}
	slices.Sort(ports)
	return slices.Compact(ports), nil
}

// portNumber returns 0 for a text that is not a port.
func portNumber(text string) int {
	port, err := strconv.ParseUint(text, 10, 16)
	if err != nil {
		return 0
	}
	return int(port)
}
