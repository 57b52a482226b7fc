// The questions that a master can ask its point-in-time process, and the messages between the two. Everything
// here is plain data.

import type { z } from "zod";
import type { Problem } from "../../protocol/errors.ts";
import type { AsOf, MomentRoute, When } from "../../protocol/point-in-time/as-of.ts";
import type { WhatIfQuestion, WhatIfView } from "../../protocol/point-in-time/what-if-routes.ts";
import type { routes } from "../../protocol/routes.ts";
import type { WhyView } from "../../protocol/views.ts";
import type { SpanFacts, SpanQuestion } from "./incident-facts.ts";

export interface Questions {
  /** Counts what happened in a span, for a report. */
  span: { input: SpanQuestion; answer: SpanFacts };
  /** Answers a route for a point in time. */
  read: { input: PointInTimeRead; answer: PointInTimeAnswer };
  /** Replays a span. */
  whatIf: { input: WhatIfQuestion; answer: WhatIfView };
  /** Says what a task waited for. */
  waited: { input: WaitedQuestion; answer: Waited };
  /** Rebuilds the state at a point in time. The digest shows whether two masters agree on it. */
  moment: { input: When; answer: { asOf: AsOf; digest: string } };
}
export type QuestionName = keyof Questions;

/** The master whose files the process reads. */
export interface PointInTimeOwner {
  readonly master: string;
  /** The master's own folder, which has `history` and `snapshots`. */
  readonly dir: string;
  readonly journalId: string;
}

/** The master's progress in the journal when the query was made. */
export interface Present {
  readonly index: number;
  readonly wall: number;
  /** False if the master has not heard of a leader lately, so that it may lack the newest batches. */
  readonly isCurrent: boolean;
}

export interface PointInTimeQuery<Name extends QuestionName = QuestionName> {
  readonly owner: PointInTimeOwner;
  readonly present: Present;
  readonly name: Name;
  readonly input: Questions[Name]["input"];
}

export type Replied = { readonly answer: unknown } | { readonly problem: Problem };

// ── `?at=` and `?waited=true` ────────────────────────────────────────────────────────────

type Parsed<Name extends MomentRoute, Part extends "params" | "query"> =
  (typeof routes)[Name] extends Readonly<Record<Part, infer Schema extends z.ZodType>>
    ? z.output<Schema>
    : undefined;

/** A validated request to one of the routes that answer for a point in time. */
export type PointInTimeRead<Name extends MomentRoute = MomentRoute> = {
  [Route in Name]: {
    readonly route: Route;
    readonly when: When;
    readonly params: Parsed<Route, "params">;
    readonly query: Parsed<Route, "query">;
  };
}[Name];

/** A job that a historical state does not have. Only the archive can tell why. */
export interface MissingJob {
  readonly ref: string;
  /** A job with a lower number had been submitted by then. */
  readonly nextJob: number;
}

export type PointInTimeAnswer = { readonly asOf: AsOf } & (
  | { readonly view: object }
  | { readonly missing: MissingJob }
);

/** A range of wall-clock time, excluding its end. */
export interface Span {
  readonly from: number;
  readonly to: number;
}

export interface WaitedQuestion {
  /** The job's whole id. */
  readonly job: string;
  readonly task: number;
  /** The wall-clock time at which the task ended, or that is asked about. */
  readonly until: number;
  /** When its earlier attempts ran. Only the archive knows them. */
  readonly runs: readonly Span[];
}

export type Waited = NonNullable<WhyView["waited"]>;
