# stringData overrides data, a key can be a dotfile, and a missing optional item is left out.
# steps: apply; until done
apiVersion: v1
kind: Secret
metadata: {name: s}
data: {user: ZGF0YQ==, .hidden: ZG90}
stringData: {user: text}
---
apiVersion: batch/v1
kind: Job
metadata: {name: a}
spec:
  template:
    metadata:
      labels: {app: a}
    spec:
      restartPolicy: Never
      volumes:
      - name: all
        secret: {secretName: s}
      - name: some
        secret:
          secretName: s
          optional: true
          items:
          - {key: user, path: name}
          - {key: missing, path: other}
      containers:
      - name: a
        image: localhost/box:1
        imagePullPolicy: Never
        args:
        - |
          say .user `cat /all/user`; say .hidden `cat /all/.hidden`; say .mode `stat -Lc %a /all/user`
          say .some `ls /some`
          say .done
        volumeMounts:
        - {name: all, mountPath: /all}
        - {name: some, mountPath: /some}
