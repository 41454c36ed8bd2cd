# A pod sets safe kernel parameters, so that a user can listen on port 80.
# steps: apply; until done
apiVersion: batch/v1
kind: Job
metadata: {name: a}
spec:
  template:
    metadata:
      labels: {app: a}
    spec:
      restartPolicy: Never
      securityContext:
        runAsUser: 1000
        sysctls:
        - {name: net.ipv4.ip_unprivileged_port_start, value: '0'}
        - {name: net.ipv4.ip_local_port_range, value: 20000 30000}
      containers:
      - name: a
        image: localhost/box:1
        imagePullPolicy: Never
        args:
        - |
          say .range `cat /proc/sys/net/ipv4/ip_local_port_range`
          httpd -p 80; say .listens $?
          say .done
