// Enqueues a job by its task's name. Every request has a caller's id, so a repeat creates no second job (I1).

import { useMemo, useState } from "react";
import type { Client, JobView } from "../../../../src/client/index.ts";
import { pathOf } from "../../../../src/client/paths.ts";
import { JsonText, stringifyExact } from "../../../../src/text/exact-json.ts";
import { fromProblem, type Problem } from "../../../../src/protocol/errors.ts";
import { jobLimits } from "../../../../src/protocol/limits/jobs.ts";
import type { EnqueuedView } from "../../../../src/protocol/routes/enqueue-routes.ts";
import { useAccess } from "../../api/access.ts";
import { client } from "../../api/client.ts";
import { isMounted } from "../../api/mount.ts";
import { useApps, useTask } from "../../api/queries.ts";
import { Command, Empty, Fact, Labels, Loading, Name, LoadError } from "../../ui/parts.tsx";
import { ActionButton } from "./action-dialog.tsx";
import { ActionForm } from "./action-form.tsx";
import { commandOf } from "./commands.ts";
import { EnqueueOutcome, type Enqueued, type Wanted } from "./enqueue-outcome.tsx";
import { copiedInput, copiedOptions, flagsOf } from "./job-copy.ts";
import type { CopiedInput, CopiedOptions } from "./job-copy.ts";
import { checkJson } from "./json-check.ts";
import { JsonField } from "./json-field.tsx";
import { keyFor, useSending } from "./sending.ts";

const title = "Enqueue a job";

/** Without `task`, the dialog offers the tasks of all apps. */
export function EnqueueTask({ task }: { readonly task?: string }) {
  if (!useAccess().maySubmit || isMounted) return null;
  return task === undefined ? (
    <ActionButton title={title} appearance="regular" form={<AnyTaskForm />}>
      Enqueue
    </ActionButton>
  ) : (
    <ActionButton title={title} label={`Enqueue ${task}`} form={<EnqueueForm tasks={[task]} />}>
      Enqueue
    </ActionButton>
  );
}

/** The form begins with the job's input and options. Only Skein enqueues an undo. */
export function EnqueueAgain({ job }: { readonly job: JobView }) {
  const { maySubmit } = useAccess();
  if (!maySubmit || isMounted) return null;
  if (job.app === undefined || job.tasks !== 1 || job.undoOf) return null;
  return (
    <ActionButton title={title} appearance="regular" form={<SameInputForm job={job} />}>
      Enqueue again
    </ActionButton>
  );
}

function AnyTaskForm() {
  const { data, error } = useApps();
  if (error && !data) return <LoadError error={error} what="The tasks" />;
  if (!data) return <Loading what="the tasks" />;
  const offered = data.items.flatMap(({ tasks }) => tasks.filter((task) => task.offered));
  if (offered.length > 0) return <EnqueueForm tasks={offered.map(({ name }) => name).sort()} />;
  return (
    <Empty why="No worker has loaded an app, so there is no task to enqueue. Start one:">
      <Command text="skein worker --app jobs.js" />
    </Empty>
  );
}

function SameInputForm({ job }: { readonly job: JobView }) {
  const { data, error } = useTask(job.id, 0);
  if (error && !data) return <LoadError error={error} what="The job’s input" />;
  if (!data) return <Loading what="the job’s input" />;
  const copy = { input: copiedInput(data.input, data.inputJson), options: copiedOptions(job) };
  return <EnqueueForm tasks={[job.task]} copy={copy} />;
}

interface Copy {
  readonly input: CopiedInput;
  readonly options: CopiedOptions;
}

function EnqueueForm({ tasks, copy }: { readonly tasks: readonly string[]; readonly copy?: Copy }) {
  const [task, setTask] = useState(tasks.length === 1 ? (tasks[0] ?? "") : "");
  const [text, setText] = useState(copy?.input.kind === "copied" ? copy.input.text : "");
  const [typedId, setTypedId] = useState("");
  const checked = useMemo(() => checkJson(text, jobLimits.enqueueInputBytesMax), [text]);
  const sending = useSending<Enqueued>();
  if (sending.outcome) return <EnqueueOutcome {...sending.outcome} onBack={sending.reset} />;
  // A pasted id often ends in a space, which nobody sees and which would make it another id.
  const isOwnId = typedId.trim() === "";
  const id = isOwnId ? keyFor(`enqueue ${task}`) : typedId.trim();
  // Another task or id would create a second job beside the one that may exist.
  const isFixed = sending.isBusy || sending.isInDoubt;
  const flags = copy ? flagsOf(copy.options) : [];
  const idFlag = isOwnId && !sending.isInDoubt ? [] : ["--id", id];
  const requestOf = (json: string | undefined) => ({
    command: flags && commandOf("enqueue", json ? [task, json] : [task], [...idFlag, ...flags]),
    send: () =>
      sending.send(() => enqueue({ task, id, isOwnId, json: json ?? "null" }, copy?.options)),
  });
  return (
    <ActionForm
      verb="Enqueue"
      request={checked.kind === "valid" && task !== "" ? requestOf(checked.json) : undefined}
      sending={sending}
      warning={`A job with the id “${id}” may exist. It is safe to enqueue again, because that id creates only one job. If the job exists, it keeps the input that it has.`}
    >
      {tasks.length === 1 ? (
        <Plan task={task} copy={copy} />
      ) : (
        <TaskChoice tasks={tasks} task={task} isFixed={isFixed} onChoose={setTask} />
      )}
      <JsonField
        label="Input (JSON)"
        help="If you leave it empty, the input is null."
        text={text}
        checked={checked}
        onChange={setText}
      />
      <label className="field">
        Caller’s id (optional)
        <input
          value={typedId}
          readOnly={isFixed}
          spellCheck={false}
          placeholder="The same id never creates a second job"
          onChange={(event) => setTypedId(event.target.value)}
        />
      </label>
    </ActionForm>
  );
}

function Plan({ task, copy }: { readonly task: string; readonly copy: Copy | undefined }) {
  if (!copy) {
    return (
      <p>
        The new job runs <b>{task}</b> with that task’s default options.
      </p>
    );
  }
  const { queue, priority, tenant, labels } = copy.options;
  return (
    <>
      <p>
        The new job runs <b>{task}</b> with these options of this job. All others, such as the
        concurrency key and the retries, are the task’s defaults. If the task takes its tenant or
        its key from the input, the input below decides.
      </p>
      <dl className="facts">
        <Fact name="Queue">
          <Name text={queue} />
        </Fact>
        <Fact name="Priority">{priority}</Fact>
        {tenant === undefined ? null : (
          <Fact name="Tenant">
            <Name text={tenant} />
          </Fact>
        )}
        {Object.keys(labels).length === 0 ? null : (
          <Fact name="Labels">
            <Labels labels={labels} />
          </Fact>
        )}
      </dl>
      {copy.input.kind === "omitted" ? (
        <p className="caution">This job’s input was not copied, because it {copy.input.why}.</p>
      ) : null}
    </>
  );
}

function TaskChoice(props: {
  readonly tasks: readonly string[];
  readonly task: string;
  readonly isFixed: boolean;
  readonly onChoose: (task: string) => void;
}) {
  const { tasks, task, isFixed, onChoose } = props;
  return (
    <label className="field">
      Task
      <select value={task} disabled={isFixed} onChange={(event) => onChoose(event.target.value)}>
        <option value="">Choose a task</option>
        {tasks.map((name) => (
          <option key={name}>{name}</option>
        ))}
      </select>
    </label>
  );
}

async function enqueue(wanted: Wanted, options: CopiedOptions | undefined): Promise<Enqueued> {
  const job = await jobFor(wanted, options);
  if (job.created || job.skipped) return { ...wanted, job };
  // The outcome is known, so a failed read must not fail the request.
  const existing = await client.task(job.jobId, 0).catch(() => undefined);
  return { ...wanted, job, kept: existing?.input };
}

async function jobFor(wanted: Wanted, options: CopiedOptions | undefined): Promise<EnqueuedView> {
  const { task, id, isOwnId, json } = wanted;
  // The outcome shows the input that an existing job keeps, which says more than a conflict.
  const member = { task, id, input: new JsonText(json), ...options, keepFirst: true };
  // The client's own method would round a long integer. The response is trusted, as it is there.
  const { items } = (await client.request({
    method: "POST",
    path: pathOf("enqueue"),
    body: stringifyExact({ jobs: [member] }),
  })) as Awaited<ReturnType<Client["enqueue"]>>;
  const [job = { problem: {} }] = items;
  if (!("problem" in job)) return job;
  // The route's schema leaves the problem untyped.
  const refusal = fromProblem(job.problem as Partial<Problem>);
  if (!isOwnId || refusal.code !== "conflict") throw refusal;
  // An earlier try may have used the page's id for another tenant. That id is kept until its job has been shown.
  const earlier = await client.namedJob(task, id).catch(() => Promise.reject(refusal));
  return { id, jobId: earlier.id, created: false, state: earlier.state };
}
