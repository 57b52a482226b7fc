// The state of a form's request, and the keys that make it safe to repeat.

import { useQueryClient } from "@tanstack/react-query";
import { useRef, useState } from "react";
import { newClientId } from "../../../../src/client/keys.ts";
import { isOutage, SkeinError } from "../../../../src/protocol/errors.ts";

export interface Sending<Outcome> {
  readonly isBusy: boolean;
  /** A try of this form has got no definite response, so it may have taken effect. A later refusal leaves that open. */
  readonly isInDoubt: boolean;
  /** The error of the latest try. */
  readonly error: unknown;
  readonly outcome: Outcome | undefined;
  readonly send: (request: () => Promise<Outcome>) => void;
}

/** The first elements of the keys of the queries that an action can change. */
const affected = new Set<unknown>(["job", "jobs", "task", "steps", "why"]);

export function useSending<Outcome>(): Sending<Outcome> {
  const queries = useQueryClient();
  const [isBusy, setBusy] = useState(false);
  const [isInDoubt, setInDoubt] = useState(false);
  const [error, setError] = useState<unknown>();
  const [outcome, setOutcome] = useState<Outcome>();
  // A second submit can come before the next render.
  const isTaken = useRef(false);
  const send = async (request: () => Promise<Outcome>) => {
    if (isTaken.current) return;
    isTaken.current = true;
    setBusy(true);
    try {
      setOutcome(await request());
    } catch (failure) {
      setError(failure);
      if (isUnknown(failure)) setInDoubt(true);
      isTaken.current = false;
    }
    setBusy(false);
    await queries.invalidateQueries({ predicate: ({ queryKey }) => affected.has(queryKey[0]) });
  };
  return { isBusy, isInDoubt, error, outcome, send: (request) => void send(request) };
}

export const isUnknown = (error: unknown): boolean =>
  !(error instanceof SkeinError) || isOutage(error);

/** A key outlives its dialog until its outcome was shown, so closing and reopening cannot cause a duplicate. */
const keys = new Map<string, string>();

export function keyFor(subject: string): string {
  const key = keys.get(subject) ?? `dashboard-${newClientId()}`;
  keys.set(subject, key);
  return key;
}

export function forgetKey(subject: string): void {
  keys.delete(subject);
}
