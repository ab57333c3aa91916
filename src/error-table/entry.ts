/** A kind of error. Its texts are Markdown, for docs/troubleshooting.md. */
export interface ErrorEntry {
  /** The code that xapi shows where a client acts on this error. Elsewhere, and without this, it is SR_BACKEND_FAILURE. */
  readonly code?: string;
  readonly cause: string;
  readonly fix: string;
}

export type ErrorGroup = Readonly<Record<string, ErrorEntry>>;
