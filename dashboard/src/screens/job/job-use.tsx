// What a job's attempts have used, beside what they reserve.

import type { JobView } from "../../../../src/client/index.ts";
import { adviceText, useLines as linesOf } from "../../../../src/display/use-text.ts";
import { capitalized } from "../../../../src/text/format.ts";
import { useJobUse } from "../../api/queries.ts";
import { Card, Command, Fact, LoadError } from "../../ui/parts.tsx";

export function JobUse({ job }: { readonly job: JobView }) {
  const { data, error } = useJobUse(job);
  if (error && !data) return <LoadError error={error} what="Its CPU and memory usage" />;
  if (!data || data.hosted || job.started === null) return null;
  const [option, effect] = data.advice ? adviceText(data.advice) : [];
  return (
    <Card
      title="Measured usage"
      note={
        data.slot === undefined
          ? "for attempts that had their own process for at least 100 ms"
          : "for the busiest slot in the last hour"
      }
      wide
    >
      <dl className="facts">
        {linesOf(data).map(([name, text]) => (
          <Fact key={name} name={name === "cpu" ? "CPU" : capitalized(name)}>
            {text}
          </Fact>
        ))}
      </dl>
      {option === undefined ? null : (
        <p>
          <Command text={option} /> {effect}.
        </p>
      )}
    </Card>
  );
}
