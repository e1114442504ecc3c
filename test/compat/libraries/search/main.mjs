// main.mjs URL NAME MODE [FILE] runs the jobs of LangGraph's savers and of redis-om. NAME sets its keys apart.
//
// A job works in rounds. `write(id)` stores a round's data, `check(id)` reads all of it, and `finish(id)` goes on from it.
//   once:   runs one round of each job.
//   repeat: writes and checks rounds until the standard input ends, and then checks all again. It gives up a round after
//           an error of the client, and prints that error. A wrong result ends the program.
//   finish: checks the rounds in FILE, which has the output of `repeat`, and finishes each job's first and last.
import { AssertionError } from "node:assert";
import { readFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { createClient } from "redis";
import { objectJobs } from "./objects.mjs";
import { checkExpiry, saverJobs } from "./savers.mjs";

const PAUSE_MS = 200;
const [url, name, mode, file] = process.argv.slice(2);

// Without a listener, node-redis ends the process when it loses its connection.
const client = createClient({ url }).on("error", ({ message }) => console.log(`error: connection: ${message}`));
await client.connect();
const jobs = Object.entries({ ...saverJobs(client), ...(await objectJobs(client, name)) });

async function once([title, job]) {
  const id = `${name}-${title}`;
  for (const step of [job.write, job.check, job.finish]) await step(id);
  console.log(`ok: ${title}`);
}

async function repeat([title, job]) {
  const written = [];
  for (let round = 0; !process.stdin.readableEnded; round += 1) {
    const id = `${name}-${title}-${round}`;
    try {
      await job.write(id);
      written.push(id);
      console.log(`ok: ${title} ${id}`);
      await job.check(id);
      await job.check(written[written.length >> 1]);
    } catch (error) {
      if (error instanceof AssertionError) throw error;
      console.log(`error: ${title}: ${error.message}`);
    }
    await sleep(PAUSE_MS);
  }
  for (const id of written) await job.check(id);
}

async function finish([title, job]) {
  const rounds = [...readFileSync(file, "utf8").matchAll(new RegExp(`^ok: ${title} (.+)`, "gm"))];
  for (const [line, id] of rounds) {
    await job.check(id);
    console.log(line);
  }
  for (const [, id] of [rounds[0], rounds.at(-1)]) await job.finish(id);
}

if (mode === "repeat") process.stdin.resume();
await Promise.all(jobs.map({ once, repeat, finish }[mode]));
if (mode === "once") {
  await checkExpiry(url, `${name}-expiry`);
  console.log("ok: expiry");
}
await client.quit();
