// Stands in for systemd: it holds listening sockets, and runs a command on them again after each clean exit or SIGKILL.
// The arguments are the addresses as JSON, and the command.
import { spawnSync } from "node:child_process";
import { once } from "node:events";
import { createServer } from "node:net";

const [addresses, ...command] = process.argv.slice(2);
const servers = JSON.parse(addresses).map((address) => createServer().listen(address));
await Promise.all(servers.map((server) => once(server, "listening")));
const options = {
  stdio: ["ignore", "inherit", "inherit", ...servers.map((server) => server._handle.fd)],
  env: { LISTEN_FDS: servers.length, LISTEN_FDNAMES: servers.map(() => "test.socket").join(":"), ...process.env },
};
// The event loop never runs again, so this process accepts no connection itself.
for (;;) {
  const { status, signal } = spawnSync(
    "sh",
    ["-c", 'echo $$; export LISTEN_PID=$$; exec "$@"', "sh", ...command],
    options,
  );
  if (status !== 0 && signal !== "SIGKILL") process.exit(status ?? 1);
}
