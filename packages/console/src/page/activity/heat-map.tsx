import { useEffect, useMemo, useRef, useState } from "preact/hooks";
import type { LoadSample } from "../../model/api.ts";
import { clock, range, rate, SLOT_COUNT, sum } from "../../model/format.ts";
import { fittingPeriodMs, SAMPLE_MS, type Series, samplesAt, timesOf } from "../../model/series.ts";
import { colorOf, useIsDark } from "../common/hooks.ts";
import { Card, Periods } from "../common/parts.tsx";

const RANGES = 128;
const SLOTS_PER_RANGE = SLOT_COUNT / RANGES;
const COLORS = ["heat-0", "heat-1", "heat-2", "heat-3"];
const STEPS: Readonly<Record<string, readonly number[]>> = {
  ArrowLeft: [-1, 0],
  ArrowRight: [1, 0],
  ArrowUp: [0, -1],
  ArrowDown: [0, 1],
};

const within = (position: number, count: number): number => Math.max(0, Math.min(count - 1, position));

/** One column for each time, with the commands per second of each range. It is empty if no node has a sample. */
function columnsOf(series: Series<LoadSample>, times: readonly number[]): number[][] {
  return times.map((atMs) => {
    const samples = samplesAt(series, atMs);
    return Array.from({ length: samples.length === 0 ? 0 : RANGES }, (_, at) =>
      sum(samples.map(({ ranges }) => ranges[at])),
    );
  });
}

/** Draws one pixel for each cell. The scale is the square root, so that a hot range does not hide all others. */
function draw(canvas: HTMLCanvasElement, columns: readonly number[][], max: number): void {
  const stops = COLORS.map((name) => [1, 3, 5].map((at) => Number.parseInt(colorOf(name).slice(at, at + 2), 16)));
  const image = new ImageData(columns.length, RANGES);
  for (const [x, column] of columns.entries()) {
    for (const [y, value] of column.entries()) {
      const position = Math.sqrt(value / max) * (stops.length - 1);
      const [low = [], high = low] = stops.slice(Math.floor(position));
      const color = low.map((part, at) => part + ((high[at] as number) - part) * (position % 1));
      image.data.set([...color, 255], 4 * (y * columns.length + x));
    }
  }
  canvas.width = columns.length;
  canvas.height = RANGES;
  canvas.getContext("2d")?.putImageData(image, 0, 0);
}

export function HeatMap({ series }: { readonly series: Series<LoadSample> }) {
  const [chosenMs, setChosenMs] = useState<number>();
  const [pointed, setPointed] = useState<readonly [x: number, y: number]>();
  const canvas = useRef<HTMLCanvasElement>(null);
  const periodMs = chosenMs ?? fittingPeriodMs(series);
  const times = timesOf(series, periodMs);
  const columns = useMemo(() => columnsOf(series, times), [series, periodMs]);
  const max = useMemo(() => Math.max(1, ...columns.map((column) => Math.max(0, ...column))), [columns]);
  useEffect(() => draw(canvas.current as HTMLCanvasElement, columns, max), [columns, useIsDark()]);
  const point = ({ offsetX, offsetY }: PointerEvent): void => {
    const { clientWidth, clientHeight } = canvas.current as HTMLCanvasElement;
    setPointed([Math.floor((offsetX / clientWidth) * columns.length), Math.floor((offsetY / clientHeight) * RANGES)]);
  };
  const last = columns.at(-1) ?? [];
  const [x, y] = pointed ?? [columns.length - 1, last.indexOf(Math.max(...last))];
  const value = columns[x]?.[y];
  const move = (event: KeyboardEvent): void => {
    const [right, down] = STEPS[event.key] ?? [];
    if (right === undefined || down === undefined) return;
    event.preventDefault();
    setPointed([within(x + right, columns.length), within(y + down, RANGES)]);
  };
  const slots = range({ from: y * SLOTS_PER_RANGE, to: (y + 1) * SLOTS_PER_RANGE - 1 });
  const reading = `${pointed ? `At ${clock(times[x] ?? 0)}` : "Busiest now"}: slots ${slots}, ${rate(value)} commands/s`;
  return (
    <Card title="Load by slot" note="commands per second" tools={<Periods value={periodMs} onChange={setChosenMs} />}>
      <div class="heat">
        <div class="slots-axis muted" aria-hidden="true">
          {[0, 4096, 8192, 12_288, 16_383].map((slot) => (
            <span>{slot}</span>
          ))}
        </div>
        <canvas
          ref={canvas}
          role="img"
          aria-label="Heat map of the load by slot and time. The arrow keys read its cells."
          tabIndex={0}
          onKeyDown={move}
          onBlur={() => setPointed(undefined)}
          onPointerMove={point}
          onPointerLeave={() => setPointed(undefined)}
        />
        <div class="time-axis muted" aria-hidden="true">
          {[0, 0.5, 1].map((part) => (
            <span>{clock((times[0] as number) - SAMPLE_MS + part * periodMs)}</span>
          ))}
        </div>
      </div>
      <div class="pager">
        <span aria-live={pointed && "polite"}>
          {value === undefined || (value === 0 && !pointed) ? "No commands were recorded." : reading}
        </span>
        <span class="tools muted" aria-hidden="true">
          0 <i class="scale" /> {rate(max)}
        </span>
      </div>
    </Card>
  );
}
