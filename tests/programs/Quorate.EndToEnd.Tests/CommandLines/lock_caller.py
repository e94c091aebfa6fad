"""Types the lines of lock_calls.py as a script or a person would, and observes their processes."""
import os
import pty
import select
import shutil
import signal
import subprocess
import tempfile
import termios
import time
import uuid

PATIENCE = 60

# Each row finds these in its PATH. Scripts run until the file "hold" is deleted, and note what happens in the file "log".
SCRIPTS = {
    'note': '#!/bin/sh\necho "$*" >> log',
    'holding': '#!/bin/sh\n: > holds; while [ -e hold ]; do sleep 0.05; done',
    'lock-state': '#!/bin/sh\nif [ -n "$(etcdctl get "$ETCD_LOCK_KEY" --keys-only)" ]; then echo locked; else echo unlocked; fi',
    # Quorate's etcdctl adopts orphans, and reaps them once its helpers know of the command.
    'await-helpers': r'''#!/bin/sh
orphan=$(true & echo $!)
while parent=$(sed -n 's/^PPid:\s*//p' /proc/$orphan/status 2> /dev/null) && grep -qs etcdctl /proc/$parent/comm; do
  sleep 0.02
done''',
    'job': '''#!/bin/bash
await-helpers
trap '$CLEAN_UP_WITH sleep 0.6 && note cleaned up $(lock-state)' EXIT
trap 'exit 3' QUIT
"$@" holding && note finished''',
    # It outlives each signal but SIGTERM, like a step that shuts down slowly.
    'slow-step': '''#!/bin/bash
trap '' INT HUP QUIT USR1
trap 'note got SIGTERM $(lock-state); exit' TERM
await-helpers
holding 2> /dev/null && note finished $(lock-state)''',
    'stubborn': "#!/bin/sh\ntrap '' TERM; await-helpers; holding; note finished",
}


def until(condition, what):
    deadline = time.monotonic() + PATIENCE
    while not condition():
        if time.monotonic() > deadline:
            raise TimeoutError(f'waited in vain until {what}')
        time.sleep(0.03)


class Caller:
    """A folder and a session for one row. In its lines, $L is the name of a lock."""

    def __init__(self, etcdctl, endpoint, is_go):
        self.is_go = is_go
        self.name = uuid.uuid4().hex
        self.folder = tempfile.mkdtemp(prefix='quorate-lock-')
        self.process = None
        self.terminal = None
        self.screen = ''
        os.chmod(self.folder, 0o777)
        os.symlink(etcdctl, self.path('etcdctl'))
        for name, text in SCRIPTS.items():
            # Another thread's child could inherit a script that is open for writing, and so keep it from being executed.
            subprocess.run(['install', '/dev/stdin', self.path(name)], input=f'{text}\n', text=True, check=True)
        for name in ('hold', 'log', 'output'):
            open(self.path(name), 'w').close()
        self.variables = {**os.environ, 'PATH': f'{self.folder}:{os.environ["PATH"]}', 'ETCDCTL_ENDPOINTS': endpoint,
                          'L': self.name, 'PS1': 'prompt> ', 'TERM': 'dumb', 'HISTFILE': '', 'LC_ALL': 'C'}

    def path(self, name):
        return os.path.join(self.folder, name)

    def read(self, name):
        with open(self.path(name), errors='backslashreplace') as file:
            return file.read()

    def _spawn(self, words, **streams):
        # Whoever runs the tests may have left signals ignored.
        self.process = subprocess.Popen(['env', '--default-signal', *words], cwd=self.folder, env=self.variables, **streams)

    def start(self, line):
        """Runs a line in a new session without a terminal, as cron does."""
        with open(self.path('output'), 'a') as output:
            self._spawn(['bash', '-c', line], stdin=subprocess.DEVNULL, stdout=output, stderr=output, start_new_session=True)

    def start_job(self, line):
        """Starts a line whose first program becomes the leader of the session, and waits until its job runs."""
        self.start(f'exec {line}')
        self.wait_for_job()

    def wait_for_job(self):
        until(lambda: os.path.exists(self.path('holds')), 'the job ran')
        # Bash handles a signal that arrives just before it waits for its step only when that step has ended.
        until(lambda: set(self.states('job').values()) <= {'S'}, 'the job waited for its step')

    def output_of(self, line):
        self.start(line)
        self.process.wait(PATIENCE)
        return self.read('output').strip()

    def etcdctl(self, *words):
        return subprocess.run([self.path('etcdctl'), *words], env=self.variables, stdin=subprocess.DEVNULL, capture_output=True,
                              text=True, check=True, timeout=PATIENCE).stdout

    def keys(self):
        return self.etcdctl('get', self.name, '--prefix', '--keys-only').split()

    def let_finish(self):
        os.unlink(self.path('hold'))

    def states(self, program=None):
        """The states of the live processes that work in this row's folder, or of one program, by their IDs."""
        found = {}
        for name in filter(str.isdigit, os.listdir('/proc')):
            try:
                if os.readlink(f'/proc/{name}/cwd') == self.folder:
                    with open(f'/proc/{name}/stat') as file:
                        start, _, rest = file.read().rpartition(') ')
                    if program is None or start.endswith(f'({program}'):
                        found[int(name)] = rest[:1]
            except OSError:
                pass
        return found

    def result(self):
        """Waits until all processes have ended, and returns the notes and the exit code."""
        code = self.process.wait(PATIENCE)
        until(lambda: not self.states(), 'all processes had ended')
        return ', '.join([*self.read('log').splitlines(), f'exit {code}'])

    def open_terminal(self):
        self.terminal, other = pty.openpty()
        self._spawn(['setsid', '--ctty', 'bash', '--norc', '--noediting', '-i'], stdin=other, stdout=other, stderr=other)
        os.close(other)
        self.type('', 'prompt> ')

    def type(self, keys, answer=''):
        """Types into the terminal, and waits until the answer appears."""
        def has_answered():
            while select.select([self.terminal], [], [], 0)[0] and answer not in self.screen[start:]:
                self.screen += os.read(self.terminal, 65536).decode(errors='replace')
            return answer in self.screen[start:]

        start = len(self.screen)
        os.write(self.terminal, keys.encode())
        until(has_answered, f'the terminal showed {answer!r}')

    def echoes(self):
        return bool(termios.tcgetattr(self.terminal)[3] & termios.ECHO)

    def turn_echo_on(self):
        self.type('stty echo; echo $((6 * 7))!\n', '42!')

    def terminal_result(self):
        """Leaves the shell with the code of its last command."""
        self.type('exit\n')
        return self.result()

    def close(self):
        for process in self.states():
            try:
                os.kill(process, signal.SIGKILL)
            except ProcessLookupError:
                pass
        if self.process:
            self.process.wait()
        if self.terminal is not None:
            os.close(self.terminal)
        shutil.rmtree(self.folder, ignore_errors=True)
