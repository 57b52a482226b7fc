// The Graph tab: dependencies, parents and children, laid out from left to right.

import { Link } from "@tanstack/react-router";
import type { JobGraphView, JobView } from "../../../../src/client/index.ts";
import { count, shortId } from "../../../../src/text/format.ts";
import { useGraph } from "../../api/queries.ts";
import { Empty, Loading, LoadError } from "../../ui/parts.tsx";
import { shownState, State } from "../../ui/states.tsx";

const [boxWidth, boxHeight, gapX, gapY] = [190, 62, 70, 16];

export function Graph({ job }: { readonly job: JobView }) {
  const graph = useGraph(job.id);
  if (graph.error && !graph.data) return <LoadError error={graph.error} what="The graph" />;
  if (!graph.data) return <Loading what="the graph" />;
  const { data } = graph;
  return (
    <>
      {data.nodes.length < 2 ? (
        <Empty why="This job has no dependencies and no known dependents." />
      ) : null}
      {data.nodes.length < 2 ? null : <Drawing graph={data} here={job.id} />}
      {data.partial === null ? null : <p className="note partial">{data.partial}</p>}
    </>
  );
}

interface Placed {
  readonly x: number;
  readonly y: number;
}

function Drawing({ graph, here }: { readonly graph: JobGraphView; readonly here: string }) {
  const lines = linesOf(graph);
  const positions = placed(graph, lines);
  const width = Math.max(...[...positions.values()].map(({ x }) => x)) + boxWidth + 2;
  const height = Math.max(...[...positions.values()].map(({ y }) => y)) + boxHeight + 2;
  return (
    <div className="graph" tabIndex={0} role="region" aria-label="Jobs that depend on each other">
      <div style={{ width, height, position: "relative" }}>
        <svg width={width} height={height} aria-hidden="true">
          {lines.map(({ from, to, mode }) => {
            const [a, b] = [positions.get(from), positions.get(to)];
            if (!a || !b) return null;
            const [x1, y1, x2, y2] = [
              a.x + boxWidth,
              a.y + boxHeight / 2,
              b.x,
              b.y + boxHeight / 2,
            ];
            const bend = Math.max(30, (x2 - x1) / 2);
            const d = `M${x1},${y1}C${x1 + bend},${y1} ${x2 - bend},${y2} ${x2 - 2},${y2}`;
            return <path key={`${from} ${to} ${mode}`} d={d} className={mode} />;
          })}
        </svg>
        <ul>
          {graph.nodes.map(({ job, task, state, phase, asks, tasks, ended }) => (
            <li
              key={job}
              className={job === here ? "here" : ""}
              style={{
                left: positions.get(job)?.x,
                top: positions.get(job)?.y,
                width: boxWidth,
                height: boxHeight,
              }}
            >
              <Link
                to="/jobs/$job"
                params={{ job }}
                aria-current={job === here ? "true" : undefined}
              >
                <bdi dir="auto">{task}</bdi> <code>{shortId(job)}</code>
              </Link>
              <span className="line">
                <State state={shownState({ state, phase, asks })} />
                <span className="num dim">
                  {count(ended)}/{count(tasks)}
                </span>
              </span>
            </li>
          ))}
        </ul>
      </div>
      <p className="note">
        A solid line is a dependency on the entire job, and a dashed line is a per-task dependency.
        {lines.some(({ mode }) => mode === "child") ? " A dotted line leads to a child." : ""}
      </p>
    </div>
  );
}

interface Line {
  readonly from: string;
  readonly to: string;
  readonly mode: "all" | "each" | "child";
}

function linesOf({ nodes, edges }: JobGraphView): readonly Line[] {
  const shown = new Set(nodes.map(({ job }) => job));
  const toChildren = nodes.flatMap(({ job: to, parent: from = "" }): Line[] =>
    shown.has(from) ? [{ from, to, mode: "child" }] : [],
  );
  return [...edges, ...toChildren];
}

/** Places each job one column after its parent and its rightmost dependency. */
function placed({ nodes }: JobGraphView, lines: readonly Line[]): Map<string, Placed> {
  const column = new Map(nodes.map(({ job }) => [job, 0]));
  for (let round = 0; round < nodes.length; round++) {
    let moved = false;
    for (const { from, to } of lines) {
      const least = (column.get(from) ?? 0) + 1;
      if ((column.get(to) ?? 0) >= least || least > nodes.length) continue;
      column.set(to, least);
      moved = true;
    }
    if (!moved) break;
  }
  const rows = new Map<number, number>();
  return new Map(
    nodes.map(({ job }) => {
      const at = column.get(job) ?? 0;
      const row = rows.get(at) ?? 0;
      rows.set(at, row + 1);
      return [job, { x: at * (boxWidth + gapX), y: row * (boxHeight + gapY) }];
    }),
  );
}
