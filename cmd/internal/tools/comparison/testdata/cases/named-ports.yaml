# A service has several ports, and finds one of them by its name in the container.
# steps: apply; until done
apiVersion: v1
kind: Service
metadata: {name: web}
spec:
  selector: {app: web}
  ports:
  - {name: first, port: 80, targetPort: main}
  - {name: second, port: 81, targetPort: 8081}
  - {name: third, port: 8080}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: web}
spec:
  selector:
    matchLabels: {app: web}
  template:
    metadata:
      labels: {app: web}
    spec:
      containers:
      - name: a
        image: localhost/box:1
        imagePullPolicy: Never
        args:
        - |
          httpd -p 8081 -h /etc/app; exec app
        ports:
        - {name: main, containerPort: 8080}
        readinessProbe:
          httpGet: {path: /ready, port: 8080}
          periodSeconds: 1
          timeoutSeconds: 5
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
      containers:
      - name: a
        image: localhost/box:1
        imagePullPolicy: Never
        args:
        - |
          for i in `seq 60`; do timeout 5 wget -qO- web && break; sleep 1; done
          for url in web:80/ready web:81/default.conf web:8080/ready; do timeout 10 wget -qO- $url; say .answers $?; done
          say .done
