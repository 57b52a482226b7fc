/** The messages of the floor. Each is JSON in one frame of a WebSocket. */
import type { RawData } from "ws";
import type { Input } from "../../lib/application.ts";

export interface Job {
  readonly id: string;
  readonly task: string;
  readonly input: Input;
}

export interface Outcome {
  readonly id: string;
  readonly result: number;
}

export const workerPath = "/worker";

export function parseFrame<Message>(frame: RawData): Message {
  return JSON.parse((frame as Buffer).toString()); // `ws` delivers a Buffer by default.
}
