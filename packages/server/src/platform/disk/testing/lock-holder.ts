import { lockDirectory } from "../lock.ts";

/** Locks a directory and prints the outcome. It holds the lock until it is killed or its standard input ends. */
const directory = process.argv[2] as string;
lockDirectory(directory).then(
  () => {
    process.stdout.write("held\n");
    process.stdin.resume().on("end", () => process.exit(0));
  },
  (error: Error) => {
    process.stdout.write(`${error.message}\n`);
  },
);
