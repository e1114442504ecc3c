import { latin1 } from "../../base/index.ts";
import {
  array,
  bulkText,
  type ErrorReply,
  err,
  errorReply,
  NIL,
  type NodeHandler,
  type NodeHandlers,
  OK,
  type Reply,
  word,
  wrongForm,
} from "../../execution/commands/index.ts";

const NO_FUNCTIONS = err("sherd does not support functions. Use Lua scripts with EVAL or SCRIPT LOAD instead.");
const NOT_BUSY = errorReply("NOTBUSY", "No scripts in execution right now.");

const flush =
  (problem: ErrorReply, misused: ErrorReply): NodeHandler<unknown> =>
  ([mode, ...rest]) => {
    if (rest.length > 0) return misused;
    return mode === undefined || /^(a?sync)$/.test(word(mode)) ? OK : problem;
  };
const BAD_FUNCTION_FLUSH = err("FUNCTION FLUSH only supports SYNC|ASYNC option");

function functionList(args: readonly Uint8Array[]): Reply {
  const given = new Set<string>();
  for (let at = 0; at < args.length; at += 1) {
    const option = word(args[at] as Uint8Array);
    // Redis rejects a repeated option as an unknown argument.
    if ((option !== "libraryname" && option !== "withcode") || given.has(option)) {
      return err(`Unknown argument ${latin1((args[at] as Uint8Array).subarray(0, 64))}`);
    }
    given.add(option);
    if (option === "libraryname") {
      at += 1;
      if (args[at] === undefined) return err("library name argument was not given");
    }
  }
  return array([]);
}

export const scriptingHandlers: NodeHandlers<unknown> = {
  "function|delete": () => err("Library not found"),
  "function|flush": flush(BAD_FUNCTION_FLUSH, wrongForm("FUNCTION", "flush")),
  "function|kill": () => NOT_BUSY,
  "function|list": functionList,
  "function|load": () => NO_FUNCTIONS,
  "function|stats": () => ({
    type: "map",
    entries: [
      [bulkText("running_script"), NIL],
      [bulkText("engines"), { type: "map", entries: [] }],
    ],
  }),
};
