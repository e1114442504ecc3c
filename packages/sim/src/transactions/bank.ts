import { type Seen, showReply } from "../checkers/model/index.ts";
import { type Random, Violation } from "../world/index.ts";
import {
  multi,
  type Program,
  type Request,
  send,
  sendOne,
  show,
  type WorkloadOptions,
  watchAndRead,
} from "./exchange.ts";

/** The clients use the first database. SWAPDB exchanges its bank for that of the second. */
export const BANK_DATABASES = [12, 13] as const;
/** The hash tags put the accounts into different shards, and two of them into one slot. */
const NAMES: readonly string[] = ["{a}1", "{a}2", "{b}", "{c}", "{d}"];
const ACCOUNTS: readonly string[] = NAMES.map((name) => `account:${name}`);
/** A set of all names, from which SORT derives the keys of the accounts. It is missing after FLUSHDB. */
const NAME_SET = "names";

/** Moves all money of KEYS[1] to an account in ARGV that depends on the amount. Empty accounts are deleted. */
const CLOSE_ACCOUNT = `local amount = tonumber(redis.call('getdel', KEYS[1]) or 0)
local to = ARGV[1 + amount % #ARGV]
if redis.call('incrby', to, amount) == 0 then redis.call('del', to) end`;
/** Touches its second account only if the first one does not exist. It declares neither, so they are not prefetched. */
const BORROW = `if not redis.call('get', ARGV[1]) then
  redis.call('decrby', ARGV[2], 3)
  redis.call('set', ARGV[1], 3)
end`;
const READ_LISTED = `local balances = {}
for at, key in ipairs(redis.call('keys', 'account:*')) do balances[at] = redis.call('get', key) end
return balances`;
const READ_SCANNED = `local balances, cursor = {}, '0'
repeat
  local page = redis.call('scan', cursor, 'match', 'account:*', 'count', 1)
  for _, key in ipairs(page[2]) do balances[#balances + 1] = redis.call('get', key) end
  cursor = page[1]
until cursor == '0'
return balances`;
const READ_UNDECLARED = "return redis.call('mget', unpack(ARGV))";
/** RENAMENX, but without an error if the account does not exist. */
const RENAME = "if redis.call('exists', KEYS[1]) == 1 then redis.call('renamenx', KEYS[1], KEYS[2]) end";

/**
 * Moves money between accounts, which may be overdrawn. A missing account is empty. Every write keeps the total at 0,
 * so every atomic read of all accounts must find that total, whichever writes have taken effect.
 */
export class Bank {
  readonly #options: WorkloadOptions;

  constructor(options: WorkloadOptions) {
    this.#options = options;
  }

  /** Sends a pipeline of writes and reads. */
  *pipeline(random: Random): Program {
    const areReads = Array.from({ length: 1 + random.below(3) }, () => random.chance(0.45));
    const requests = areReads.map((isRead) => (isRead ? this.#drawRead(random) : this.#drawWrite(random)));
    const results = yield* send(this.#options, requests);
    for (const [at, result] of results.entries()) {
      if (areReads[at] === true && result.outcome === "done") this.#checkTotal(requests[at] as Request, result.reply);
    }
  }

  /** Reads all accounts through a pattern of SORT. The node cannot tell from the command which shards that needs. */
  *sort(random: Random): Program {
    const request = [[random.pick(["sort", "sort_ro"]), NAME_SET, "by", "nosort", "get", "account:*"]];
    const [, result] = yield* send(this.#options, [[["sadd", NAME_SET, ...NAMES]], request]);
    if (result?.outcome === "done") this.#checkTotal(request, result.reply);
  }

  /** A transfer that computes the new balances in the client, so that only WATCH prevents a lost update. */
  *watch(random: Random): Program {
    const accounts = drawTwo(random);
    const balances = yield* watchAndRead(
      this.#options,
      accounts,
      accounts.map((key) => ["get", key]),
    );
    if (balances === undefined) return;
    const amount = 1 + random.below(9);
    const pairs = accounts.flatMap((key, at) => [key, String(Number(balances[at]) + (at === 0 ? -amount : amount))]);
    yield* sendOne(this.#options, multi([["mset", ...pairs]]), { continues: true });
  }

  /** Writes to all accounts and checks their total. It tries until it succeeds. */
  *audit(): Program {
    const request = multi(ACCOUNTS.map((key) => ["incrby", key, "0"]));
    for (;;) {
      const result = yield* sendOne(this.#options, request);
      if (result.outcome === "done") return this.#checkTotal(request, result.reply);
    }
  }

  #checkTotal(request: Request, reply: Seen): void {
    this.#options.count("bank: total checked");
    const total = Array.isArray(reply)
      ? reply.flat().reduce((sum: number, balance) => sum + Number(balance), 0)
      : undefined;
    if (total === 0) return;
    throw new Violation(
      "the bank's total never changes",
      `${show(request)} has a total of ${total}: ${showReply(reply)}`,
    );
  }

  #drawRead(random: Random): Request {
    const choice = random.fraction();
    if (choice < 0.6) return [["mget", ...ACCOUNTS]];
    if (choice < 0.8) return multi(ACCOUNTS.map((key) => ["get", key]));
    if (choice < 0.93) return [["eval_ro", READ_UNDECLARED, "0", ...ACCOUNTS]];
    return [[random.pick(["eval", "eval_ro"]), choice < 0.97 ? READ_SCANNED : READ_LISTED, "0"]];
  }

  #drawWrite(random: Random): Request {
    const [from, to] = drawTwo(random);
    const amount = String(1 + random.below(9));
    const choice = random.fraction();
    if (choice < 0.3)
      return multi([
        ["decrby", from, amount],
        ["incrby", to, amount],
      ]);
    if (choice < 0.5) return [["eval", CLOSE_ACCOUNT, "1", from, ...ACCOUNTS]];
    if (choice < 0.65) return [["eval", BORROW, "1", `${from}:unused`, from, to]];
    if (choice < 0.85) return [["eval", RENAME, "2", from, to]];
    if (choice < 0.91) return [["incrby", from, "0"]];
    // The remaining writes replace all balances. They are rare, because they would hide an earlier error.
    const balanceOf = (key: string): string => ({ [from]: `-${amount}`, [to]: amount })[key] ?? "0";
    if (choice < 0.95) return [["mset", ...ACCOUNTS.flatMap((key) => [key, balanceOf(key)])]];
    if (choice < 0.97) return [["del", ...ACCOUNTS]];
    return [choice < 0.99 ? ["swapdb", ...BANK_DATABASES.map(String)] : ["flushdb"]];
  }
}

function drawTwo(random: Random): [string, string] {
  const from = random.pick(ACCOUNTS);
  return [from, random.pick(ACCOUNTS.filter((key) => key !== from))];
}
