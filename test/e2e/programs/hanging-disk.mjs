// Preloaded into a node: when HANG_WHEN exists, the next write of its log goes to a pipe that nobody reads, and so
// really keeps a thread of the process in the kernel.
import fs from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import { env } from "node:process";

const { writev } = fs;
fs.writev = (file, parts, position, done) => {
  // The log alone says where it writes.
  if (typeof position !== "number" || !fs.existsSync(env.HANG_WHEN)) return writev(file, parts, position, done);
  const pipe = fs.openSync(env.HANG_PIPE, fs.constants.O_RDWR);
  return fs.write(pipe, Buffer.alloc(1 << 20), done);
};
syncBuiltinESMExports();
