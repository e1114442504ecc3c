// Is preloaded into a Job's script, and stands in for Kubernetes' DNS. POD_RECORDS has the successive answers for the pods,
// of which the last one repeats. Every name has the loopback address, and the check's waits are a hundred times shorter.
const dns = require("node:dns");
const timers = require("node:timers/promises");

const answers = JSON.parse(process.env.POD_RECORDS);
const { lookup } = dns;
const { setTimeout: sleep } = timers;

dns.promises.resolveSrv = async () => (answers.length > 1 ? answers.shift() : answers[0]);
dns.lookup = (_name, ...rest) => lookup("127.0.0.1", ...rest);
if (process.argv[1].endsWith("check.cjs")) timers.setTimeout = (ms) => sleep(ms / 100);
