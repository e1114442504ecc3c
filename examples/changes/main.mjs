// Applies the lines of `sherd changes` to a SQLite table. See README.md.
import { DatabaseSync } from "node:sqlite";

const [file, option] = process.argv.slice(2);
if (file === undefined || ![undefined, "--start"].includes(option)) {
  console.error("usage: sherd changes ARCHIVE --follow $(node main.mjs FILE --start) | node main.mjs FILE");
  process.exit(2);
}

const db = new DatabaseSync(file, { timeout: 10_000 });
db.exec(`
  PRAGMA journal_mode = WAL;
  CREATE TABLE IF NOT EXISTS keys (
    database INTEGER, key BLOB, type TEXT, value TEXT, expires_at_ms INTEGER, fields_expire_at_ms TEXT,
    PRIMARY KEY (database, key)
  );
  CREATE TABLE IF NOT EXISTS feed (id INTEGER PRIMARY KEY CHECK (id = 1), cursor TEXT, time TEXT);
`);

if (option === "--start") {
  const stored = db.prepare("SELECT cursor FROM feed").get();
  console.log(stored === undefined ? "--initial" : `--since=${stored.cursor}`);
  process.exit(0);
}

const put = db.prepare("INSERT OR REPLACE INTO keys VALUES (?, ?, ?, ?, ?, ?)");
const remove = db.prepare("DELETE FROM keys WHERE database = ? AND key = ?");
const clear = db.prepare("DELETE FROM keys WHERE database = ?");
const saveCursor = db.prepare("INSERT OR REPLACE INTO feed VALUES (1, ?, ?)");

const bytesOf = (key) => (typeof key === "string" ? Buffer.from(key) : Buffer.from(key.base64, "base64"));
const json = (field) => (field === undefined ? null : JSON.stringify(field));

function apply({ op, time, cursor, database, key, type = "string", value, expiresAtMs = null, fieldsExpireAtMs }) {
  switch (op) {
    case "set":
    case "load":
      // A large value is only named, so its row has NULL.
      return put.run(database, bytesOf(key), type, json(value), expiresAtMs, json(fieldsExpireAtMs));
    case "delete":
    case "expire":
      return remove.run(database, bytesOf(key));
    case "flush":
    case "swap":
    case "reset":
      return clear.run(database);
    case "cursor":
      // The round and its cursor are stored together, or not at all.
      saveCursor.run(cursor, time);
      return db.exec("COMMIT; BEGIN");
    default:
      throw new Error(`The operation ${op} is unknown.`);
  }
}

db.exec("BEGIN");
// node:readline would also end a line at U+2028, and would return the half line that a killed writer leaves.
let rest = "";
for await (const text of process.stdin.setEncoding("utf8")) {
  const lines = (rest + text).split("\n");
  rest = lines.pop();
  for (const line of lines) apply(JSON.parse(line));
}
db.exec("ROLLBACK");
