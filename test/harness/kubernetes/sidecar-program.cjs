// The application beside the proxy's sidecar. It counts on one connection, and exits at the first error or wrong count.
// After SIGTERM it goes on for a while, and then stores its own count under `finished`.
const assert = require("node:assert");
const { connect } = require("node:net");
const { createInterface } = require("node:readline");
const { setTimeout: sleep } = require("node:timers/promises");

const AFTER_SIGTERM_MS = 3_000;
const PAUSE_MS = 5;

async function main() {
  const { hostname, port, password } = new URL(process.env.REDIS_URL);
  const socket = connect(Number(port), hostname);
  const replies = createInterface({ input: socket })[Symbol.asyncIterator]();
  const call = async (command, expected) => {
    socket.write(`${command}\r\n`);
    assert.equal((await replies.next()).value, expected);
  };
  let endMs = Number.POSITIVE_INFINITY;
  process.on("SIGTERM", () => {
    endMs = performance.now() + AFTER_SIGTERM_MS;
  });
  await call(`AUTH ${password}`, "+OK");
  let count = 0;
  while (performance.now() < endMs) {
    count += 1;
    await call("INCR counter", `:${count}`);
    await sleep(PAUSE_MS);
  }
  await call(`SET finished ${count}`, "+OK");
  socket.end();
}

void main();
