package object

func (p *PrimaryProbe) check(c *checker, at *step) {
	p.Probe().checkWithDefaults(c, at, "500ms", "3s")
	if p.Takeover <= 0 {
		c.fail(at.to("takeover"), "Invalid duration", "takeover must be greater than 0s; \"30s\" is the default.")
	}
}

// checkPrimary allows one primary probe, and only in stateful sets, because other workloads do not order their updates.
func (t *PodTemplate) checkPrimary(c *checker, at *step) {
	ofMember := c.meta.Kind == KindStatefulSet || c.meta.Owner.Kind == KindStatefulSet || c.meta.Kind == KindTemplate
	first := ""
	for i := range t.Containers {
		x := &t.Containers[i]
		if x.Primary == nil {
			continue
		}
		container := &step{up: at, name: "container", label: x.Name, key: true}
		switch here := container.to("primary"); {
		case !ofMember:
			c.fail(here, "Primary probe outside a stateful set", "Only the members of a stateful set have roles. Make this workload a stateful_set, or remove the primary block.")
		case t.MayComplete:
			c.fail(here, "Primary probe in a pod that may complete", "A set with a primary probe needs a running primary. Remove may_complete or the primary block.")
		case first != "":
			c.fail(here, "More than one primary probe", "A pod has one role, which the probe of container %q already reports. Remove one of the primary blocks.", first)
		default:
			first = x.Name
		}
	}
}

// checkAlone refuses a role together with the attributes that choose pods in another way.
func (s *ServiceSpec) checkAlone(c *checker, at *step) {
	switch here := at.to("role"); {
	case s.Role == "":
	case s.Type == "external":
		c.fail(here, "Superfluous attribute", "A service of type \"external\" has no pods that could have a role. Remove role.")
	case s.Preview:
		c.fail(here, "Role in a preview service", "preview selects a version of a deployment, but only the members of a stateful set have roles. Remove preview or role.")
	case s.Role == ServiceRolePrimary && len(s.Shares) > 0:
		c.fail(here, "Role with shares", "A service with role = \"primary\" leads to one pod, so it cannot split its connections. Remove the share blocks.")
	}
}
