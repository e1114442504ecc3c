/** Boots the lab for a person. See `lab.ts`. */
import { once } from "node:events";
import { ADDRESSES } from "./hosts.ts";
import { labNeeds, ProductionLab } from "./lab.ts";

const needs = labNeeds();
if (needs !== undefined) throw new Error(`The lab cannot run here: ${needs}.`);
const stopped = Promise.race(["SIGINT", "SIGTERM", "SIGHUP"].map((signal) => once(process, signal)));
const lab = await ProductionLab.start();
console.table(ADDRESSES);
console.log(`Log in with: ${lab.ssh} operator [COMMAND]`);
console.log(`Ctrl-C or \`kill ${process.pid}\` ends the hosts and deletes their disks.`);
await stopped;
await lab.stop();
