import type { ComponentChildren } from "preact";
import { useRef } from "preact/hooks";
import { PERIODS_MS } from "../../model/series.ts";

export type Tone = "good" | "notice" | "warning" | "critical";

interface CardProps {
  readonly title: string;
  readonly note?: ComponentChildren;
  readonly tools?: ComponentChildren;
  readonly children: ComponentChildren;
}

export const Card = ({ title, note, tools, children }: CardProps) => (
  <section class="card" aria-label={title}>
    <header>
      <h2>{title}</h2>
      {note && <span class="muted">{note}</span>}
      {tools && <div class="tools">{tools}</div>}
    </header>
    {children}
  </section>
);

export const Badge = ({ tone, children }: { readonly tone: Tone; readonly children: ComponentChildren }) => (
  <span class={`badge ${tone}`}>{children}</span>
);

export const Empty = ({ children }: { readonly children: ComponentChildren }) => <p class="empty">{children}</p>;

/** An error can quote the user's text, so its backticks are not markup. */
export const Failure = ({ error }: { readonly error: Error | undefined }) =>
  error === undefined ? null : (
    <p class="failure" role="alert">
      {error.message}
    </p>
  );

/** Shows a message of sherd, in which commands are enclosed in backticks. */
export const Prose = ({ text }: { readonly text: string }) => (
  <>{text.split("`").map((part, at) => (at % 2 === 0 ? part : <code>{part}</code>))}</>
);

interface TableProps {
  readonly label: string;
  /** A heading that begins with `>` belongs to a column of numbers. */
  readonly columns: readonly string[];
  /** The positions, from 2 to 12, of the columns that a narrow window leaves out. */
  readonly minor?: readonly number[] | undefined;
  onKeyDown?(event: KeyboardEvent): void;
  readonly children: ComponentChildren;
}

/** A table that scrolls within its card, also with the keyboard. */
export const Table = ({ label, columns, minor, onKeyDown, children }: TableProps) => (
  <div class="scroll" tabIndex={0} role="group" aria-label={label}>
    <table data-minor={minor?.join(" ")}>
      <thead>
        <tr>
          {columns.map((column) => (
            <th scope="col" class={column.startsWith(">") ? "number" : undefined}>
              {column.replace(/^>/, "")}
            </th>
          ))}
        </tr>
      </thead>
      <tbody onKeyDown={onKeyDown}>{children}</tbody>
    </table>
  </div>
);

export const Periods = ({ value, onChange }: { readonly value: number; onChange(periodMs: number): void }) => (
  <div class="segments" role="group" aria-label="Period">
    {PERIODS_MS.map((periodMs) => (
      <button type="button" aria-pressed={periodMs === value} onClick={() => onChange(periodMs)}>
        {periodMs < 3_600_000 ? `${periodMs / 60_000} min` : "1 hour"}
      </button>
    ))}
  </div>
);

interface PagerProps {
  readonly label: string;
  readonly onPrevious: (() => void) | undefined;
  readonly onNext: (() => void) | undefined;
}

/** Once the buttons have appeared they stay, so that they keep the focus while a page loads. */
export function Pager({ label, onPrevious, onNext }: PagerProps) {
  const hasButtons = useRef(false);
  hasButtons.current ||= (onPrevious ?? onNext) !== undefined;
  return (
    <div class="pager">
      <span class="muted" role="status">
        {label}
      </span>
      {hasButtons.current && (
        <div class="tools">
          <button type="button" aria-disabled={onPrevious === undefined} onClick={onPrevious}>
            Previous
          </button>
          <button type="button" aria-disabled={onNext === undefined} onClick={onNext}>
            Next
          </button>
        </div>
      )}
    </div>
  );
}

/**
 * Lets the arrow keys move between the rows of a list or table, to the control with the same text if there is one. Only
 * the first row should be a stop of the Tab key.
 */
export function moveBetweenRows(event: KeyboardEvent): void {
  const from = event.target as HTMLElement;
  const row = from.closest("li, tr");
  const sideways = { ArrowLeft: from.previousElementSibling, ArrowRight: from.nextElementSibling }[event.key];
  const other = { ArrowUp: row?.previousElementSibling, ArrowDown: row?.nextElementSibling }[event.key];
  const controls = [...(other?.querySelectorAll<HTMLElement>("a, button") ?? [])];
  const to = sideways ?? controls.find(({ textContent }) => textContent === from.textContent) ?? controls[0];
  if (row === null || to === undefined) return;
  event.preventDefault();
  (to as HTMLElement).focus();
}
