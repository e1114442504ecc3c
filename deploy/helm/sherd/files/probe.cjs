// Requests a health check of this pod's node with the node's certificate, because the kubelet cannot present one.
// Like the kubelet, it sends no secret and does not verify the server.
const { readFileSync } = require("node:fs");
const { get } = require("node:https");

const request = {
  host: process.env.POD_IP,
  port: 7080,
  path: process.argv[2],
  cert: readFileSync("/etc/sherd-tls/tls.crt"),
  key: readFileSync("/etc/sherd-tls/tls.key"),
  rejectUnauthorized: false,
  agent: false,
};

get(request, (response) => {
  process.exitCode = response.statusCode === 200 ? 0 : 1;
  response.pipe(process.stdout);
}).on("error", (error) => {
  process.exitCode = 1;
  process.stdout.write(`${error.message}\n`);
});
