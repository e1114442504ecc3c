/** `npm run bench -- PROGRAM [OPTIONS]` runs one of these benchmarks. */
const PROGRAMS: Readonly<Record<string, readonly [module: string, summary: string]>> = {
  published: ["./published/main.js", "rates and failover beside Valkey, Kvrocks and etcd, or beside another build"],
  proxy: [
    "./proxy/main.js",
    "the application loads through sherd proxy, beside direct connections and Valkey with WAIT",
  ],
  sweep: ["./sweep/main.js", "every command and interface beside Valkey, the worst ratio first"],
  scale: ["./scale/main.js", "the rates of 3, 6 and 12 nodes, each limited to a part of a core"],
  large: ["./large/main.js", "rates, memory and restarts with far more data than memory"],
  import: ["./import/main.js", "time of importing, exporting and copying many small keys"],
  archive: ["./archive/main.js", "lag and cost of continuous backup"],
  undo: ["./archive/undo.js", "time and memory of an undo, beside a restore into a file"],
  changes: ["./changes/main.js", "how fast `sherd changes --follow` catches up, beside a standby"],
  standby: ["./standby/main.js", "lag and highest rate of a standby, and the pause of a planned switch"],
  operate: [
    "./operate/main.js",
    "times of repairs, a split and a backup in a large cluster, and client latency meanwhile",
  ],
  "lost-writes": ["./lost-writes/main.js", "acknowledged writes that sherd and Valkey lose when the leader fails"],
  "busy-day": ["./busy-day/main.js", "a quiet client beside large backlogs, large collections and many connections"],
  text: ["./text/main.js", "indexing and searching text, beside SQLite's FTS5"],
  vectors: ["./vectors/main.js", "the nearest vectors, beside faiss and pgvector"],
  search: ["./search/main.js", "writes and searches of indexed checkpoints, and the first search after a crash"],
};

const [name] = process.argv.splice(2, 1);
const program = PROGRAMS[name ?? ""];
if (program === undefined) {
  const lines = Object.entries(PROGRAMS).map(([known, [, summary]]) => `  ${known.padEnd(13)}${summary}\n`);
  process.stderr.write(`usage: npm run bench -- PROGRAM [OPTIONS]\n\n${lines.join("")}\n`);
  process.stderr.write("docs/inside/benchmarks.md has the options.\n");
  process.exit(2);
}
try {
  await import(program[0]);
} catch (error) {
  if (!(error instanceof TypeError && "code" in error && String(error.code).startsWith("ERR_PARSE_ARGS"))) throw error;
  process.stderr.write(`${error.message}\ndocs/inside/benchmarks.md has the options.\n`);
  process.exit(2);
}
