import { useEffect, useRef, useState } from "preact/hooks";
import uPlot from "uplot";
import { clock } from "../../model/format.ts";
import { colorOf, useIsDark } from "../common/hooks.ts";
import { Card } from "../common/parts.tsx";

const HEIGHT = 150;
/** A chart without values needs a range that is plausible for microseconds, bytes and requests. */
const EMPTY_AXIS_MAX = 1_024;

export interface Line {
  readonly label: string;
  /** The name of a color in the style sheet. */
  readonly color: string;
  readonly values: readonly (number | null)[];
}

interface ChartProps {
  readonly title: string;
  readonly note: string;
  readonly times: readonly number[];
  readonly lines: readonly Line[];
  /** The values are bytes, so the axis has steps of powers of two. */
  readonly isBinary?: boolean;
  format(value: number | undefined): string;
}

const POWERS_OF_TWO = Array.from({ length: 50 }, (_, power) => 2 ** power);

function optionsOf(
  { lines, format, isBinary }: ChartProps,
  width: number,
  onCursor: (at?: number) => void,
): uPlot.Options {
  const axis = { stroke: colorOf("muted"), font: `11px ${colorOf("sans")}`, ticks: { show: false } };
  return {
    width,
    height: HEIGHT,
    ms: 1,
    padding: [8, 16, 0, 0],
    legend: { show: false },
    cursor: { y: false, drag: { x: false, y: false }, points: { size: 6 } },
    scales: { y: { range: (_, __, max) => [0, max > 0 ? max * 1.15 : EMPTY_AXIS_MAX] } },
    axes: [
      {
        ...axis,
        size: 28,
        gap: 9,
        space: 70,
        incrs: [1, 2, 5, 10, 15, 30].map((minutes) => minutes * 60_000),
        grid: { show: false },
        values: (_, times) => times.map((ms) => clock(ms).slice(0, 5)),
      },
      {
        ...axis,
        size: 68,
        space: 32,
        ...(isBinary === true && { incrs: POWERS_OF_TWO }),
        grid: { stroke: colorOf("line"), width: 1 },
        values: (_, values) => values.map(format),
      },
    ],
    series: [
      {},
      ...lines.map(({ color }, at) => ({
        stroke: colorOf(color),
        width: 1.75,
        ...(at === 0 && { fill: `${colorOf(color)}1a` }),
        // A sample without neighbours would be invisible as a line.
        points: { show: false, size: 4, fill: colorOf(color), filter: loneSamples },
      })),
    ],
    hooks: { setCursor: [({ cursor }) => onCursor(cursor.idx ?? undefined)] },
  };
}

function loneSamples({ data }: uPlot, series: number): number[] {
  const values = Array.from<number | null | undefined>(data[series] ?? []);
  const has = (at: number): boolean => typeof values[at] === "number";
  return [...values.keys()].filter((at) => has(at) && !has(at - 1) && !has(at + 1));
}

/** A line chart whose legend shows the latest values, or those under the pointer. */
export function Chart(props: ChartProps) {
  const { title, note, times, lines, format } = props;
  const holder = useRef<HTMLDivElement>(null);
  const plot = useRef<uPlot | undefined>(undefined);
  const [cursor, setCursor] = useState<number>();
  const isDark = useIsDark();
  useEffect(() => {
    const element = holder.current as HTMLDivElement;
    const created = new uPlot(optionsOf(props, element.clientWidth, setCursor), undefined, element);
    plot.current = created;
    const observer = new ResizeObserver(() => created.setSize({ width: element.clientWidth, height: HEIGHT }));
    observer.observe(element);
    return () => {
      observer.disconnect();
      created.destroy();
    };
  }, [isDark]);
  useEffect(() => plot.current?.setData([[...times], ...lines.map(({ values }) => [...values])]), [isDark, lines]);
  const at = cursor ?? times.length - 1;
  return (
    <Card title={title} note={cursor === undefined ? note : clock(times[at] ?? 0)}>
      <dl class="legend">
        {lines.map(({ label, color, values }) => (
          <div>
            <dt>
              <i style={{ background: `var(--${color})` }} /> {label}
            </dt>
            <dd>{format(values[at] ?? undefined)}</dd>
          </div>
        ))}
      </dl>
      <div class="plot" ref={holder} aria-hidden="true" />
    </Card>
  );
}
