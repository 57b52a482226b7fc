// The state of an action's request, and the keys that make it safe to repeat.

import { useQueryClient } from "@tanstack/react-query";
import { useRef, useState } from "react";
import { newClientId } from "../../../../src/client/keys.ts";
import { isOutage, SkeinError } from "../../../../src/protocol/errors.ts";
import { serviceQueries } from "../../api/live.ts";

export interface Sending<Outcome> {
  readonly isBusy: boolean;
  /** A try has got no definite response, so it may have taken effect. A later refusal leaves that open. */
  readonly isInDoubt: boolean;
  /** The error of the latest try. */
  readonly error: unknown;
  readonly outcome: Outcome | undefined;
  /** `key` is an idempotency key, which stays the same for as long as the outcome is in doubt. */
  readonly send: (request: (key: string) => Promise<Outcome>) => void;
  /** Forgets the outcome and the error. */
  readonly reset: () => void;
}

/** The first elements of the keys of the queries that an action can change. */
// oxfmt-ignore
const affected = new Set<unknown>([
  "job", "jobs", "job counts", "job errors", "task", "tasks", "steps", "why",
  "workers", "worker", "queues", "schedules", "schedule", "masters", "overview", ...serviceQueries,
]);

export function useSending<Outcome>(): Sending<Outcome> {
  const queries = useQueryClient();
  const [isBusy, setBusy] = useState(false);
  const [isInDoubt, setInDoubt] = useState(false);
  const [error, setError] = useState<unknown>();
  const [outcome, setOutcome] = useState<Outcome>();
  // A second submit can come before the next render.
  const isTaken = useRef(false);
  const key = useRef("");
  const refresh = () =>
    queries.invalidateQueries({ predicate: ({ queryKey }) => affected.has(queryKey[0]) });
  const reset = () => {
    setOutcome(undefined);
    setError(undefined);
    setInDoubt(false);
  };
  const send = async (request: (key: string) => Promise<Outcome>) => {
    if (isTaken.current) return;
    isTaken.current = true;
    if (!isInDoubt) key.current = newKey();
    setBusy(true);
    try {
      const result = await request(key.current);
      reset();
      setOutcome(result);
      // Until then, the button would offer what has just been done.
      await refresh();
    } catch (failure) {
      setError(failure);
      if (isUnknown(failure)) setInDoubt(true);
      void refresh();
    }
    isTaken.current = false;
    setBusy(false);
  };
  return { isBusy, isInDoubt, error, outcome, send: (request) => void send(request), reset };
}

export const isUnknown = (error: unknown): boolean =>
  !(error instanceof SkeinError) || isOutage(error);

const newKey = (): string => `dashboard-${newClientId()}`;

/** A key outlives its dialog until its outcome was shown, so closing and reopening cannot cause a duplicate. */
const keys = new Map<string, string>();

export function keyFor(subject: string): string {
  const key = keys.get(subject) ?? newKey();
  keys.set(subject, key);
  return key;
}

export function forgetKey(subject: string): void {
  keys.delete(subject);
}
