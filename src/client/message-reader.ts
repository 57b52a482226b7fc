// Parses server-sent events from chunks as they arrive. A proxy may have changed their spelling.

/** A `Message` has `event`, `data` and perhaps `id`. */
export class MessageReader<Message> {
  readonly #decoder = new TextDecoder();
  /** The unfinished line, and the fields of the unfinished message. */
  #rest = "";
  #fields: Partial<Record<string, string>> = {};
  #isAfterReturn = false;
  readonly #parse: (json: string) => unknown;

  constructor(parse: (json: string) => unknown = JSON.parse) {
    this.#parse = parse;
  }

  *push(chunk: Uint8Array): Generator<Message> {
    const text = this.#decoder.decode(chunk, { stream: true });
    if (text === "") return;
    // A chunk may end between the two characters of "\r\n".
    const from = this.#isAfterReturn && text.startsWith("\n") ? 1 : 0;
    this.#isAfterReturn = text.endsWith("\r");
    const lines = text.slice(from).split(/\r\n?|\n/);
    lines[0] = this.#rest + lines[0];
    this.#rest = lines.pop() ?? "";
    for (const line of lines) {
      if (line === "") {
        const { event, data, id } = this.#fields;
        this.#fields = {};
        // The master is trusted, and unknown kinds of events are passed through.
        if (event && data) yield { event, data: this.#parse(data), ...(id && { id }) } as Message;
      }
      const [, name, value] = /^(event|data|id): ?(.*)/s.exec(line) ?? [];
      const before = name === "data" && this.#fields[name];
      if (name) this.#fields[name] = before ? `${before}\n${value}` : value;
    }
  }
}
