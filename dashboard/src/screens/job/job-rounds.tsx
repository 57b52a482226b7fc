// The rounds of a gang, newest first: how each one ended, and which ranks were on which worker.

import { Link } from "@tanstack/react-router";
import type { JobView } from "../../../../src/client/index.ts";
import { plural } from "../../../../src/text/format.ts";
import { useRounds } from "../../api/queries.ts";
import type { GangRound, RankRange } from "../../api/rounds.ts";
import { Ago, Card, Empty, Loading, LoadError } from "../../ui/parts.tsx";
import { State } from "../../ui/states.tsx";
import { WorkerLink } from "../../ui/worker-link.tsx";

const roundsShown = 10;

export function Rounds({ job }: { readonly job: JobView }) {
  const { data, error } = useRounds(job);
  const shown = data?.slice(0, roundsShown);
  const earlier = (shown?.at(-1)?.number ?? 1) - 1;
  return (
    <Card title="Rounds" note={`a gang of ${plural(job.tasks, "task")} that start together`} wide>
      {error && !data ? <LoadError error={error} what="The rounds" /> : null}
      {!error && !data ? <Loading what="the rounds" /> : null}
      {data && job.gang?.round === 0 ? <Empty why="The gang has not started." /> : null}
      {shown?.map((round, i) => (
        <Round key={round.number} job={job.id} round={round} isOpen={i < 2} />
      ))}
      {earlier > 0 ? (
        <p className="note partial">
          {plural(earlier, "earlier round")} omitted. Each task lists all of its attempts.
        </p>
      ) : null}
    </Card>
  );
}

function Round(props: {
  readonly job: string;
  readonly round: GangRound;
  readonly isOpen: boolean;
}) {
  const { job, round, isOpen } = props;
  const { number, state, started, cause, ranges } = round;
  const workers = new Set(ranges.map(({ worker }) => worker).filter((worker) => worker !== ""));
  return (
    <details className="round" open={isOpen}>
      <summary>
        <b>Round {number}</b> <State state={state} />{" "}
        <span className="dim">
          {workers.size > 0 ? `on ${plural(workers.size, "worker")}, ` : ""}
          started <Ago at={started} />
        </span>
      </summary>
      {cause ? (
        <p>
          Rank {cause.task} ended it: <code dir="auto">{cause.message ?? cause.reason}</code>
        </p>
      ) : null}
      <ul aria-label={`The ranks of round ${number}, by worker`}>
        {ranges.map((range) => (
          <Ranks key={range.first} job={job} range={range} />
        ))}
      </ul>
    </details>
  );
}

function Ranks({ job, range }: { readonly job: string; readonly range: RankRange }) {
  const { worker, state, first, last } = range;
  return (
    <li>
      {worker === "" ? (
        <span className="dim">no worker recorded</span>
      ) : (
        <WorkerLink worker={worker} />
      )}
      <Link to="/jobs/$job/$task" params={{ job, task: String(first) }}>
        {first === last ? `rank ${first}` : `ranks ${first}–${last}`}
      </Link>
      <State state={state} />
    </li>
  );
}
