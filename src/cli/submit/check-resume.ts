// Finds what has changed since the results that a resume would reuse, before it submits anything (K17).

import { type BigIntStats, fstatSync } from "node:fs";
import type { Client, JobSpecInput } from "../../client/index.ts";
import { fileStats } from "../../files/named/file-state.ts";
import { InputMatcher, inputIdentifier } from "../../values/input-matcher.ts";
import { resumeLabel } from "../../protocol/compute/resume.ts";
import type { EarlierTasks } from "../../protocol/compute/resume-routes.ts";
import { isSentLayout } from "../../values/layout.ts";
import { SkeinError } from "../../protocol/errors.ts";
import { isTerm, labelPrefix } from "../../protocol/filter-fields.ts";
import { isReferenceLine } from "../../protocol/lines.ts";
import type { Cli } from "../invocation/cli.ts";
import { usageError } from "../text/errors.ts";
import { ChangedFiles } from "./changed-files.ts";
import { changedVariables } from "./changed-variables.ts";
import { refuseChanges } from "./changes.ts";

export interface PlannedResume {
  readonly client: Client;
  readonly spec: JobSpecInput;
  /** The inputs as they are submitted. */
  readonly lines: () => AsyncIterable<Buffer>;
  readonly joblog: string | undefined;
  readonly signal: AbortSignal;
}

type Sent = readonly (readonly [name: string, hash: string])[];

export async function checkResume(cli: Cli, resume: PlannedResume): Promise<void> {
  const { client, spec, signal } = resume;
  if (spec.code.kind !== "command") return;
  const code = { ...spec.code, env: spec.code.env ?? {} };
  let page: EarlierTasks = await firstPage(resume);
  if (!page.job) return;

  const identifier = inputIdentifier(code);
  const identify = (line: Buffer) => identifier(line.toString(), isReferenceLine(line));
  const matcher = new InputMatcher();
  const lines: Buffer[] = [];
  for await (const line of resume.lines()) {
    lines.push(line);
    matcher.add(identify(line));
  }
  const common = (code.files ?? []).filter(
    (file) => !isSentLayout({ ...file, encoding: file.encoding ?? "bytes" }),
  );
  const sentNow: Sent = common.map(({ name, hash }) => [name, hash]);
  const local = new ChangedFiles(code, cli.io.env, ownFiles(resume));
  const variableFiles = new Set<string | undefined>();
  const changedSent = new Set<string>();
  const compare = (before: Sent = [], now: Sent = []) => {
    for (const name of differing(before, now)) changedSent.add(name);
  };
  while (page.job) {
    const { job } = page;
    local.addJob(job.quietAt);
    let reuses = false;
    for (const { success, ...input } of page.tasks) {
      const match = matcher.match(input);
      const line = match && lines[match.task];
      // The rest of an unfinished job runs with its variables too.
      if (line && (success || job.quietAt === null)) variableFiles.add(job.variablesFile);
      if (!line || !success) continue;
      match.reuse();
      reuses = true;
      if (!match.isExact) compare(input.sent, identify(line).sent);
      if (success.named) local.addResult(success.named);
      else if (success.ran) local.addUnrecorded(line.toString(), success.ran);
    }
    if (reuses) compare(job.sent, sentNow);
    if (page.next?.task === 0) matcher.endJob(job);
    if (matcher.isDone) break;
    page = await client.earlierTasks({ spec, from: page.next }, { signal });
  }
  const variables = new Set([...variableFiles].flatMap((file) => changedVariables(code.env, file)));
  refuseChanges({
    files: [...new Set([...changedSent, ...local.names()])],
    variables: [...variables],
  });
}

/** Both lists have the same names. */
function differing(before: Sent, now: Sent): string[] {
  return before.flatMap(([name, hash], i) => (now[i]?.[1] === hash ? [] : name));
}

async function firstPage({ client, spec, signal }: PlannedResume): Promise<EarlierTasks> {
  try {
    return await client.earlierTasks({ spec }, { signal });
  } catch (error) {
    if (!(error instanceof SkeinError && error.code === "not_found")) throw error;
  }
  const filter = isTerm(labelPrefix + resumeLabel, spec.labels?.[resumeLabel] ?? "");
  const { items } = await client.jobs({ filter, limit: 1 }, { signal });
  if (items.length === 0) return { tasks: [] };
  throw usageError(
    "Cannot resume, because the leader is too old to tell whether the command's files have changed.",
    "Upgrade the masters. To keep the earlier results without that check, add --allow-changes.",
  );
}

/** The shell has already truncated the targets of the CLI's redirections. */
function ownFiles({ joblog }: PlannedResume): BigIntStats[] {
  const log = joblog === undefined ? undefined : fileStats(joblog);
  return [1, 2].map((fd) => fstatSync(fd, { bigint: true })).concat(log ?? []);
}
