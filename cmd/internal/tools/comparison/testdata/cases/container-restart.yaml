# A container restarts alone, with a new file system, and shares /dev/shm with its neighbor.
# steps: apply; until done
apiVersion: apps/v1
kind: Deployment
metadata: {name: a}
spec:
  selector:
    matchLabels: {app: a}
  template:
    metadata:
      labels: {app: a}
    spec:
      volumes:
      - name: w
        emptyDir: {}
      containers:
      - name: a
        image: localhost/box:1
        imagePullPolicy: Never
        args:
        - |
          [ -e /w/again ] || { touch /w/again /tmp/old; sleep 15; exit 0; }
          say .old-files `ls /tmp | wc -l`; say .shared `cat /dev/shm/note`
          echo finished > /dev/termination-log; say .termination-log $?
          say .done; exec idle
        volumeMounts:
        - {name: w, mountPath: /w}
        securityContext: {runAsUser: 1000}
      - name: b
        image: localhost/box:1
        imagePullPolicy: Never
        args:
        - |
          say .neighbor; echo note > /dev/shm/note; exec idle
