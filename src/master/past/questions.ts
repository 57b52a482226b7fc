// The questions that a master can ask its process of the past, and the messages between the two. Everything
// here is plain data.

import type { Problem } from "../../protocol/errors.ts";
import type { AsOf, When } from "../../protocol/past/as-of.ts";
import type { WhatIfQuestion, WhatIfView } from "../../protocol/past/what-if-routes.ts";
import type { MomentAnswer, MomentRead, Waited, WaitedQuestion } from "./read-questions.ts";
import type { SpanFacts, SpanQuestion } from "./incident-facts.ts";

export interface Questions {
  /** Counts what happened in a span, for a report. */
  span: { input: SpanQuestion; answer: SpanFacts };
  /** Answers a route for a moment. */
  read: { input: MomentRead; answer: MomentAnswer };
  /** Replays a span. */
  whatIf: { input: WhatIfQuestion; answer: WhatIfView };
  /** Says what a task waited for. */
  waited: { input: WaitedQuestion; answer: Waited };
  /** Rebuilds a moment. The digest tells whether two masters agree on it. */
  moment: { input: When; answer: { asOf: AsOf; digest: string } };
}
export type QuestionName = keyof Questions;

/** Whose files the process reads. */
export interface PastOwner {
  readonly master: string;
  /** The master's own folder, which has `history` and `snapshots`. */
  readonly dir: string;
  readonly journalId: string;
}

/** How far the master had come when a question was asked. */
export interface Present {
  readonly index: number;
  readonly wall: number;
  /** False if the master has not heard of a leader lately, so that it may lack the newest batches. */
  readonly isCurrent: boolean;
}

export interface Asked<Name extends QuestionName = QuestionName> {
  readonly owner: PastOwner;
  readonly present: Present;
  readonly name: Name;
  readonly input: Questions[Name]["input"];
}

export type Replied = { readonly answer: unknown } | { readonly problem: Problem };
