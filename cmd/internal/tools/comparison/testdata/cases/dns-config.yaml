# A pod adds search domains and resolver options.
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
      dnsConfig:
        searches: [corp.test]
        options:
        - {name: ndots, value: '2'}
      containers:
      - name: a
        image: localhost/box:1
        imagePullPolicy: Never
        args:
        - |
          say .search `grep ^search /etc/resolv.conf`
          say .ndots `grep -o 'ndots:[0-9]*' /etc/resolv.conf | tail -n 1`
          say .done
