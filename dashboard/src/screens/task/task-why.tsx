// Shows the master's explanation of a task's state, in the same sentences as `skein why`.

import type { AnyView } from "../../../../src/client/index.ts";
import { count } from "../../../../src/text/format.ts";
import { useIsHistorical } from "../../api/point-in-time.ts";
import { Command, Loading } from "../../ui/parts.tsx";
import { WorkerLink } from "../../ui/worker-link.tsx";
import { latestAttempts } from "../../../../src/display/latest-attempts.ts";
import { Prose } from "../../ui/prose.tsx";

type WhyView = AnyView<"why">;

/** Whether the explanation has more to show than its verdict. */
export const saysMore = (why: WhyView | undefined): boolean =>
  why !== undefined &&
  (why.reasons.some(({ text, workers }) => text !== why.verdict || workers.length > 0) ||
    why.line !== null ||
    why.forecast !== null ||
    why.change.length > 0 ||
    (why.attempts?.length ?? 0) > 0);

export function Why({ why }: { readonly why: WhyView | undefined }) {
  if (!why) return <Loading what="the reasons" />;
  // Hide the reasons if they only repeat the verdict.
  const isSaid = why.reasons.every(({ text }) => text === why.verdict);
  return (
    <>
      {isSaid ? null : <Reasons reasons={why.reasons} />}
      <Ahead why={why} />
      <Told attempts={why.attempts} />
    </>
  );
}

function Reasons({ reasons }: { readonly reasons: WhyView["reasons"] }) {
  return (
    <table className="why">
      <thead>
        <tr>
          <th scope="col">Rule</th>
          <th scope="col">Because</th>
          <th scope="col">Workers</th>
        </tr>
      </thead>
      <tbody>
        {reasons.map(({ rule, text, workers }) => (
          <tr key={`${rule} ${text}`}>
            <td>
              <code>{rule}</code>
            </td>
            <td dir="auto">
              <Prose text={text} />
            </td>
            <td>
              {workers.length === 0 ? <span className="dim">–</span> : null}
              {workers.slice(0, 12).map((worker) => (
                <WorkerLink key={worker} className="chip" worker={worker} />
              ))}
              {workers.length > 12 ? `and ${count(workers.length - 12)} more` : ""}
            </td>
          </tr>
        ))}
      </tbody>
    </table>
  );
}

/** Shows the task's position in the wait queue, its expected start, and the changes that would let it run. */
function Ahead({ why: { line, forecast, change } }: { readonly why: WhyView }) {
  const isHistorical = useIsHistorical();
  const said = [line?.text, forecast?.text].filter((text) => text !== undefined);
  return (
    <>
      {said.length > 0 ? <p>{said.join(" ")}</p> : null}
      {change.length > 0 ? <h3>What would {isHistorical ? "have " : ""}let it run</h3> : null}
      {change.map(({ text, command }) => (
        <div key={command}>
          <p dir="auto">
            <Prose text={text} />
          </p>
          {isHistorical ? null : <Command text={command} />}
        </div>
      ))}
    </>
  );
}

function Told({ attempts = [] }: { readonly attempts: WhyView["attempts"] }) {
  if (attempts.length === 0) return null;
  const { shown, note } = latestAttempts(attempts);
  return (
    <>
      <h3>Outcomes of its attempts</h3>
      {note === undefined ? null : <p className="note">{note}</p>}
      <ol>
        {shown.map(({ attempt, worker, text }) => (
          <li key={attempt} value={attempt} dir="auto">
            {worker === "" ? "" : `${worker}: `}
            <Prose text={text} />
          </li>
        ))}
      </ol>
    </>
  );
}
