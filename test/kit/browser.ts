import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { killOnExit } from './at-end.ts';
import { findProgram } from './find-program.ts';

const NAMES = ['chromium', 'chromium-browser', 'google-chrome-stable', 'google-chrome'];

/** The path of Chromium, from CHROMIUM_BIN or the PATH. Undefined if it is not installed. */
export function findChromium(): string | undefined {
  return findProgram('CHROMIUM_BIN', NAMES);
}

/** How long the browser gets to exit before it is killed. */
const CLOSE_MS = 10_000;

interface DevToolsMessage {
  readonly id?: number;
  readonly method?: string;
  readonly params?: Readonly<Record<string, unknown>>;
  readonly result?: Readonly<Record<string, unknown>>;
  readonly error?: { readonly message: string };
  readonly sessionId?: string;
}

/** A headless Chromium with one page, controlled through the DevTools protocol over a pipe. */
export class Browser {
  readonly #child: ChildProcess;
  readonly #profile: string;
  readonly #waiting = new Map<number, (message: DevToolsMessage) => void>();
  #next = 1;
  #partial = '';
  #session: string | undefined;
  /** The page's console output, uncaught exceptions and policy violations. */
  readonly problems: string[] = [];

  private constructor(child: ChildProcess, profile: string) {
    this.#child = child;
    this.#profile = profile;
    killOnExit(child);
    child.stdio[4]?.on('data', (chunk: Buffer) => this.#onData(chunk.toString('utf8')));
  }

  static async start(program: string): Promise<Browser> {
    const profile = mkdtempSync(join(tmpdir(), 'etcd-syncer-browser-'));
    const flags = [
      '--headless',
      // Chromium has no sandbox for root, and refuses to start as root without this flag.
      ...(process.getuid?.() === 0 ? ['--no-sandbox'] : []),
      // The browser must request nothing but the page.
      '--disable-background-networking',
      '--disable-component-update',
      '--disable-sync',
      '--disable-quic',
      '--disable-gpu',
      '--disable-dev-shm-usage',
      '--hide-scrollbars',
      '--no-first-run',
      '--remote-debugging-pipe',
      `--user-data-dir=${profile}`,
    ];
    const child = spawn(program, [...flags, 'about:blank'], {
      stdio: ['ignore', 'ignore', 'ignore', 'pipe', 'pipe'],
      // Chromium creates this folder, and the one in NO_LOCAL_SERVICES must stay missing.
      env: { ...process.env, XDG_RUNTIME_DIR: profile },
    });
    const browser = new Browser(child, profile);
    const { targetId } = await browser.send('Target.createTarget', { url: 'about:blank' });
    const attached = await browser.send('Target.attachToTarget', { targetId, flatten: true });
    browser.#session = String(attached.sessionId);
    for (const domain of ['Page', 'Runtime', 'Log', 'Network']) {
      await browser.send(`${domain}.enable`);
    }
    return browser;
  }

  /** Sends a DevTools command. Rejects with the browser's error message. */
  async send(
    method: string,
    params: Readonly<Record<string, unknown>> = {},
  ): Promise<Readonly<Record<string, unknown>>> {
    const id = this.#next;
    this.#next += 1;
    const session = this.#session === undefined ? {} : { sessionId: this.#session };
    const response = new Promise<DevToolsMessage>(resolve => this.#waiting.set(id, resolve));
    const pipe = this.#child.stdio[3] as NodeJS.WritableStream;
    pipe.write(`${JSON.stringify({ id, method, params, ...session })}\0`);
    const { result, error } = await response;
    if (error !== undefined) throw new Error(`${method}: ${error.message}`);
    return result ?? {};
  }

  async size(width: number, height: number, scheme: 'light' | 'dark'): Promise<void> {
    await this.send('Emulation.setDeviceMetricsOverride', {
      width,
      height,
      deviceScaleFactor: 1,
      mobile: false,
    });
    const features = [{ name: 'prefers-color-scheme', value: scheme }];
    await this.send('Emulation.setEmulatedMedia', { features });
  }

  async open(url: string): Promise<void> {
    await this.send('Page.navigate', { url });
  }

  /** Evaluates a JavaScript expression in the page. */
  async evaluate(expression: string): Promise<unknown> {
    const message = await this.send('Runtime.evaluate', { expression, returnByValue: true });
    const { result, exceptionDetails } = message as {
      result: { value: unknown };
      exceptionDetails?: { text: string };
    };
    if (exceptionDetails !== undefined) throw new Error(`${expression}: ${exceptionDetails.text}`);
    return result.value;
  }

  /** Returns a PNG image. */
  async screenshot(): Promise<Buffer> {
    const { data } = await this.send('Page.captureScreenshot', { format: 'png' });
    return Buffer.from(String(data), 'base64');
  }

  #onData(text: string): void {
    const parts = (this.#partial + text).split('\0');
    this.#partial = parts.pop() ?? '';
    for (const part of parts) this.#onMessage(JSON.parse(part) as DevToolsMessage);
  }

  #onMessage(message: DevToolsMessage): void {
    if (message.id !== undefined) {
      this.#waiting.get(message.id)?.(message);
      this.#waiting.delete(message.id);
      return;
    }
    const { method, params } = message;
    const isProblem =
      method === 'Runtime.exceptionThrown' ||
      method === 'Runtime.consoleAPICalled' ||
      method === 'Log.entryAdded';
    if (isProblem) this.problems.push(JSON.stringify(params));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    const exited = once(this.#child, 'exit');
    this.#session = undefined;
    await Promise.race([this.send('Browser.close'), exited]);
    // Helper processes write to the profile until the browser has exited.
    const timer = setTimeout(() => this.#child.kill('SIGKILL'), CLOSE_MS);
    await exited;
    clearTimeout(timer);
    rmSync(this.#profile, { recursive: true, force: true, maxRetries: 20, retryDelay: 100 });
  }
}
