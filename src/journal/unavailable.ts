// The journal's temporary error. Unlike a halt, it does not indicate damage.

/**
 * The engine was unreachable or timed out. The caller may retry after a pause. Every call can throw this
 * except `append`, which returns `unknown` instead.
 */
export class EngineUnavailable extends Error {
  override readonly name = "EngineUnavailable";
}
