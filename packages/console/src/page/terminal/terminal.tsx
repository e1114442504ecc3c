import { useEffect, useLayoutEffect, useMemo, useRef, useState } from "preact/hooks";
import {
  type CommandDoc,
  commandsIn,
  complete,
  deletesAllKeys,
  docsOf,
  type TypedCommand,
  withLastWord,
} from "../../model/command-line.ts";
import { Dialog, type DialogProps } from "../common/dialog.tsx";
import { useLoad, useSignedIn } from "../common/hooks.ts";
import { Marked } from "../common/marked.tsx";
import { Card } from "../common/parts.tsx";
import { Transcript } from "./transcript.ts";

const WORDS_SHOWN_MAX = 24;
/** A position this near to the end of the transcript counts as the end. */
const END_PIXELS = 24;
/** The prompt scrolls if it has more lines. */
const PROMPT_ROWS_MAX = 8;

/** The command line keeps its connection and its transcript while another view is shown. */
export function Terminal({ isShown }: { readonly isShown: boolean }) {
  const { node } = useSignedIn();
  const [version, setVersion] = useState(0);
  const transcript = useMemo(() => new Transcript(node, () => setVersion((old) => old + 1)), [node]);
  useEffect(() => () => transcript.disconnect(), [transcript]);
  return isShown ? <TerminalView transcript={transcript} version={version} /> : null;
}

function TerminalView({ transcript, version }: { readonly transcript: Transcript; readonly version: number }) {
  const { node } = useSignedIn();
  const docs = useLoad(async () => docsOf(await node.withConnection(0, (one) => one.call(["COMMAND", "DOCS"]))), []);
  const [asked, setAsked] = useState<readonly TypedCommand[]>();
  const log = useRef<HTMLDivElement>(null);
  // New messages do not move the transcript while the user has scrolled back.
  const isFollowing = useRef(true);
  const onScroll = (): void => {
    const { scrollTop, scrollHeight, clientHeight } = log.current as HTMLDivElement;
    isFollowing.current = scrollHeight - scrollTop - clientHeight < END_PIXELS;
  };
  useLayoutEffect(() => {
    if (isFollowing.current) log.current?.scrollTo(0, log.current.scrollHeight);
  }, [version]);
  const run = async (commands: readonly TypedCommand[]): Promise<void> => void transcript.run(commands);
  const enter = (text: string): boolean => {
    isFollowing.current = true;
    try {
      const commands = commandsIn(text);
      if (commands.some(deletesAllKeys)) setAsked(commands);
      else void run(commands);
      return true;
    } catch (error) {
      transcript.showError(error as Error);
      return false;
    }
  };
  const tools = [
    <button type="button" class="quiet" onClick={() => transcript.clear()}>
      Clear
    </button>,
    <button type="button" onClick={() => transcript.disconnect()}>
      Disconnect
    </button>,
  ];
  return (
    <Card title="Command line" note={transcript.waiting > 0 && "waiting for a reply …"} tools={tools}>
      <div class="transcript" ref={log} role="log" tabIndex={0} aria-label="Transcript" onScroll={onScroll}>
        {transcript.entries.length === 0 && (
          <pre class="note">
            Enter a command as in redis-cli. Tab completes a word, and the arrow keys recall lines.
          </pre>
        )}
        {transcript.entries.map(({ id, kind, text }) => (
          <pre key={id} class={kind}>
            <Marked text={text} />
          </pre>
        ))}
      </div>
      <Prompt
        docs={docs.value ?? []}
        hint={docs.error && `There is no completion: ${docs.error.message}`}
        history={transcript.history}
        onEnter={enter}
      />
      {asked && <FlushDialog commands={asked} onConfirm={() => run(asked)} onClose={() => setAsked(undefined)} />}
    </Card>
  );
}

interface FlushProps extends Pick<DialogProps, "onConfirm" | "onClose"> {
  readonly commands: readonly TypedCommand[];
}

function FlushDialog({ commands, ...handlers }: FlushProps) {
  const lines = commands.filter(deletesAllKeys).map(({ line }) => line);
  return (
    <Dialog title="Delete all keys?" action="Run" isDangerous {...handlers}>
      <pre>{lines.join("\n")}</pre>
      <p>This deletes the keys on all nodes, and cannot be undone.</p>
    </Dialog>
  );
}

interface PromptProps {
  readonly docs: readonly CommandDoc[];
  readonly hint: string | undefined;
  readonly history: readonly string[];
  /** Returns false if the text is invalid. It then stays in the prompt. */
  onEnter(text: string): boolean;
}

/** The prompt is a text area, because a browser joins the lines that are pasted into an input. */
function Prompt({ docs, hint, history, onEnter }: PromptProps) {
  const [line, setLine] = useState("");
  /** How many lines back in the history the prompt is. */
  const [back, setBack] = useState(0);
  const input = useRef<HTMLTextAreaElement>(null);
  useEffect(() => input.current?.focus(), []);
  const { words, doc } = complete(line, docs);
  const show = (text: string, linesBack: number): void => {
    setLine(text);
    setBack(linesBack);
    input.current?.focus();
  };
  const onKeyDown = (event: KeyboardEvent): void => {
    const typed = input.current?.value ?? "";
    const [word] = complete(typed, docs).words;
    if (event.isComposing) return;
    if (event.key === "Enter") {
      if (typed.trim() === "" || onEnter(typed)) show("", 0);
    } else if (event.key === "Tab" && !event.shiftKey && word !== undefined) show(withLastWord(typed, word), 0);
    else if ((event.key === "ArrowUp" || event.key === "ArrowDown") && !typed.includes("\n")) {
      const next = Math.max(0, Math.min(history.length, back + (event.key === "ArrowUp" ? 1 : -1)));
      show(history[history.length - next] ?? "", next);
    } else return;
    event.preventDefault();
  };
  return (
    <>
      <textarea
        ref={input}
        rows={Math.min(PROMPT_ROWS_MAX, line.split("\n").length)}
        wrap="off"
        class="mono prompt"
        aria-label="Command"
        aria-describedby="completion"
        autocomplete="off"
        autocapitalize="none"
        spellcheck={false}
        value={line}
        onInput={({ currentTarget }) => setLine(currentTarget.value)}
        onKeyDown={onKeyDown}
      />
      <div id="completion" class="completion">
        <div>
          {words.slice(0, WORDS_SHOWN_MAX).map((word) => (
            <button type="button" class="mono" tabIndex={-1} onClick={() => show(withLastWord(line, word), 0)}>
              {word}
            </button>
          ))}
        </div>
        {doc && <p class="mono">{doc.syntax}</p>}
        <p class="muted">{doc?.summary ?? hint}</p>
      </div>
    </>
  );
}
