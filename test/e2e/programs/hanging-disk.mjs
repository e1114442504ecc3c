// Preloaded into a node. Once the file HANG_WHEN exists, the next log write goes to a pipe that is never read, and so
// really blocks a thread of the process in the kernel.
import fs from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import { env } from "node:process";

const { writev } = fs;
fs.writev = (file, parts, position, done) => {
  // Only log writes pass a file position.
  if (typeof position !== "number" || !fs.existsSync(env.HANG_WHEN)) return writev(file, parts, position, done);
  const pipe = fs.openSync(env.HANG_PIPE, fs.constants.O_RDWR);
  return fs.write(pipe, Buffer.alloc(1 << 20), done);
};
syncBuiltinESMExports();
