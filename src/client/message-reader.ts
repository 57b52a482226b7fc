// Parses server-sent events from chunks as they arrive. A proxy may have changed their spelling.

/** A `Message` has `event`, `data` and perhaps `id`. */
export class MessageReader<Message> {
  readonly #decoder = new TextDecoder();
  /** The unfinished line, and the fields of the unfinished message. */
  #rest = "";
  #fields = new Map<string, string>();
  #isAfterReturn = false;

  *push(chunk: Uint8Array): Generator<Message> {
    const text = this.#decoder.decode(chunk, { stream: true });
    if (text === "") return;
    // A chunk may end between the two characters of "\r\n".
    const from = this.#isAfterReturn && text.startsWith("\n") ? 1 : 0;
    this.#isAfterReturn = text.endsWith("\r");
    const [first = "", ...others] = text.slice(from).split(/\r\n?|\n/);
    const lines = [this.#rest + first, ...others];
    this.#rest = lines.pop() ?? "";
    for (const line of lines) {
      if (line !== "") this.#addField(line);
      else yield* this.#takeMessage();
    }
  }

  #addField(line: string): void {
    const [, name = "", value = ""] = /^([^:]*):? ?(.*)$/s.exec(line) ?? [];
    const before = name === "data" ? this.#fields.get(name) : undefined;
    this.#fields.set(name, before === undefined ? value : `${before}\n${value}`);
  }

  #takeMessage(): Message[] {
    const [event, data, id] = ["event", "data", "id"].map((name) => this.#fields.get(name));
    this.#fields = new Map();
    if (event === undefined || data === undefined) return [];
    const message = { event, data: JSON.parse(data) as unknown, ...(id !== undefined && { id }) };
    // The master is trusted, and unknown kinds of events are passed through.
    return [message as Message];
  }
}
