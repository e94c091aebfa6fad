"""The ways of calling `etcdctl lock`, and what each gives with Quorate's etcdctl and with Go's.

The command sees what it sees under Go's etcdctl, unless that would let it run without the lock, or the manual lists the
difference. So each row with a result of its own for Go needs a sentence in docs/reference/compatibility.md.

Usage: lock_calls.py quorate|go ETCDCTL ENDPOINT [PART OF A ROW'S NAME]
"""
import os
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from signal import SIGALRM, SIGHUP, SIGINT, SIGKILL, SIGQUIT, SIGTERM, SIGUSR1
from typing import Callable, NamedTuple

from lock_caller import PATIENCE, Caller, until


class Row(NamedTuple):
    name: str
    call: Callable[[Caller], str]
    result: str
    go: str | None = None


def typed(line):
    return lambda caller: caller.output_of(line)


def watched(script, before=''):
    """Runs a script for one event of `watch`, and returns what it has noted."""
    def call(caller):
        caller.etcdctl('put', caller.name, 'value')
        caller.start(f"{before} echo input | etcdctl watch --rev=1 $L -- sh -c '{script}'")
        until(lambda: caller.read('log').endswith('\n'), 'the command ran')
        return caller.read('log').strip()
    return call


def signalled(line, number, group=False, survives=False, survives_go=False):
    """Signals the first program of a line, or its group. A job that is meant to survive is then allowed to finish."""
    def call(caller):
        caller.start_job(line)
        (os.killpg if group else os.kill)(caller.process.pid, number)
        if survives or (survives_go and caller.is_go):
            caller.let_finish()
        return caller.result()
    return call


def outlived(line, number, group=False):
    """Like `signalled`, for a job that Go's etcdctl leaves behind."""
    def call(caller):
        caller.start_job(line)
        (os.killpg if group else os.kill)(caller.process.pid, number)
        caller.process.wait(PATIENCE)
        if caller.is_go:
            return RUNS_ON if caller.states() else 'nothing runs'
        return caller.result()
    return call


def step_remains(number, then, script='slow-step & wait'):
    """Ends a script by a signal that its step outlives. Once etcdctl waits for that step, or has exited, it does `then`."""
    def call(caller):
        caller.start_job(f'etcdctl lock --ttl=600 $L -- bash -c "{script}"')
        os.killpg(caller.process.pid, number)
        until(lambda: WAITS in caller.read('output') or caller.process.poll() is not None, 'etcdctl waited or exited')
        if caller.process.poll() is not None:
            return RUNS_ON
        then(caller)
        return caller.result()
    return call


def crashed_command(caller):
    """Kills only the command, as the kernel does when memory runs out. Its step would never end by itself."""
    caller.start_job(r'etcdctl lock --ttl=600 $L -- bash -c "echo \$\$ > command; slow-step & wait"')
    os.kill(int(caller.read('command')), SIGKILL)
    caller.process.wait(PATIENCE)
    return RUNS_ON if caller.is_go and caller.states() else caller.result()


def background_after(prefix, number, code):
    """Lets a script leave a process behind, and exit by itself after a signal that it ignores."""
    def call(caller):
        caller.start_job(f"""{prefix} etcdctl lock $L -- sh -c "trap '' INT; await-helpers; sleep 600 & holding; exit {code}" """)
        os.killpg(caller.process.pid, number)
        caller.let_finish()
        return f'exit {caller.process.wait(PATIENCE)}'
    return call


def second_waiter(flags):
    def call(caller):
        caller.start_job('etcdctl lock $L holding')
        line = f'etcdctl lock {flags} --command-timeout=1m $L note ran &> /dev/null; echo $?'
        code = subprocess.run(['bash', '-c', line], cwd=caller.folder, env=caller.variables, capture_output=True, text=True,
                              timeout=PATIENCE).stdout.strip()
        keys = len(caller.keys())
        caller.let_finish()
        return f'code {code}, {keys} key, {caller.result()}'
    return call


def revoke(caller):
    caller.etcdctl('lease', 'revoke', caller.keys()[0].split('/')[1])


def lost_lock(caller):
    caller.start_job('etcdctl lock $L stubborn')
    revoke(caller)
    if caller.is_go:
        caller.let_finish()
    return caller.result()


def lost_lock_of_another_user(caller):
    caller.start_job('setpriv --bounding-set=-kill etcdctl lock $L -- setpriv --reuid=65534 holding')
    revoke(caller)
    if not caller.is_go:
        until(lambda: 'continues without the lock' in caller.read('output'), 'etcdctl admitted that the job continues')
    caller.let_finish()
    return caller.result()


def daemon(caller):
    caller.start_job("etcdctl lock $L -- sh -c 'setsid -f stubborn; exec sleep 600'")
    os.killpg(caller.process.pid, SIGTERM)
    caller.process.wait(PATIENCE)
    caller.let_finish()
    return caller.result()


def process_1(caller):
    caller.start_job("unshare --pid --fork --mount-proc etcdctl lock $L -- sh -c 'holding && note finished'")
    with open(f'/proc/{caller.process.pid}/task/{caller.process.pid}/children') as children:
        os.kill(int(children.read()), SIGTERM)
    if caller.is_go:
        caller.let_finish()
    return caller.result()


def in_terminal(line, *steps):
    """Starts a job in an interactive shell. Each step is a pair of keys and the answer to wait for, or a function."""
    def call(caller):
        caller.open_terminal()
        caller.type(f'{line}\n')
        caller.wait_for_job()
        for step in steps:
            if callable(step):
                step(caller)
            else:
                caller.type(*step)
        return caller.terminal_result()
    return call


def password(caller):
    caller.open_terminal()
    caller.type('etcdctl user add $L\n', 'Password of')
    until(lambda: not caller.echoes(), 'the echo was off')
    caller.type('\x1a', 'prompt> ')
    caller.turn_echo_on()
    caller.type('fg\n', 'etcdctl user add')
    if not caller.is_go:
        until(lambda: not caller.echoes(), 'the echo was off again')
    caller.type('secret\n', 'again')
    until(lambda: not caller.echoes(), 'the echo was off for the confirmation')
    caller.type('secret\n', 'prompt> ')
    return f'{"shown" if "secret" in caller.screen else "hidden"}, echo {"on" if caller.echoes() else "off"}'


CTRL_Z = ('\x1a', 'prompt> ')
CLEAN = 'cleaned up locked'
WAITS = 'Holding the lock until'
RUNS_ON = 'the job runs on'
LIMIT = 'ulimit -Sn 1024; ulimit -Hn 4096;'
BYTES = r"export V=$'a\xff\xc3=b';"
SIGNALS = "grep -E '^Sig(Blk|Ign)' /proc/self/status | while read -r _ bits; do echo $((0x$bits & 0x7fffffff)); done"

TABLE = [
    Row('exit code 0', typed('etcdctl lock $L true; echo $?; etcdctl get --prefix $L'), '0'),
    Row('exit code 7', typed("etcdctl lock $L -- sh -c 'exit 7'; echo $?"), 'Error: exit status 7\n7'),
    Row('a killed command', typed("etcdctl lock $L -- sh -c 'kill -KILL $$'; echo $?"), 'Error: signal: killed\n255'),
    Row('a missing command', typed('etcdctl lock $L missing; echo $?'),
        'Error: exec: "missing": executable file not found in $PATH\n1'),
    Row('a pipeline whose reader ends', typed('etcdctl lock $L yes 2> errors | head -1; cat errors'),
        'y\nError: signal: broken pipe'),

    Row('input from a pipe', typed('echo text | etcdctl lock $L cat'), 'text', go=''),
    Row('input from a file', typed('echo text > file; etcdctl lock $L cat < file'), 'text', go=''),
    Row('input from a terminal',
        in_terminal("etcdctl lock $L -- sh -c 'touch holds; read -r line; note read $line'",
                    ('true\n', 'prompt> ')), 'read true, exit 0', go='read, exit 0'),
    Row('a loop that keeps its input',
        typed('seq 3 | while read -r n; do etcdctl lock $L cat < /dev/null; echo $n; done'), '1\n2\n3'),
    Row('input of watch', watched('note read $(cat)'), 'read'),

    Row('a variable that is not UTF-8', typed(f'{BYTES} etcdctl lock $L printenv V'), r'a\xff\xc3=b'),
    Row('an argument that is not UTF-8', typed(f'{BYTES} etcdctl lock $L echo "$V"'), r'a\xff\xc3=b'),
    Row('a variable of watch that is not UTF-8', watched('note "$V"', BYTES), r'a\xff\xc3=b'),
    Row('no other new variables', typed('diff <(env | sort) <(etcdctl lock $L env | sort) | grep -o "^. [A-Z]\\w*"'),
        '> ETCD_LOCK_KEY\n> ETCD_LOCK_REV'),
    Row('no other open files', typed('etcdctl lock $L -- sh -c "ls /proc/\\$\\$/fd; :"'), '0\n1\n2'),
    Row('ignored signals', typed(f"trap '' INT QUIT PIPE TERM USR1; etcdctl lock $L -- {SIGNALS}"), '0\n0'),
    Row('a soft limit of files', typed(f"{LIMIT} etcdctl lock $L -- sh -c 'ulimit -Sn'"), '4096', go='1024'),
    Row('a soft limit of files for watch', watched('note $(ulimit -Sn)', LIMIT), '4096', go='1024'),
    Row('a limit of files that is also hard', typed("ulimit -n 1024; etcdctl lock $L -- sh -c 'ulimit -Sn'"), '1024'),

    Row('timeout', signalled('timeout 1h etcdctl lock $L job', SIGALRM), f'{CLEAN}, exit 124'),
    Row('timeout, and a clean-up in another group',
        signalled("env 'CLEAN_UP_WITH=timeout 1h' timeout 1h etcdctl lock $L job", SIGALRM), f'{CLEAN}, exit 124'),
    Row('timeout, and a step in another group', outlived('timeout 1h etcdctl lock $L job timeout 1h', SIGALRM),
        f'{CLEAN}, exit 124', go=RUNS_ON),
    Row('timeout, and a trap that waits for an older step in another group',
        signalled("""timeout 1h etcdctl lock $L -- sh -c "trap 'exit 1' TERM; await-helpers; """
                  """timeout 1h sh -c 'sleep 2.2; holding && note finished'" """, SIGALRM, survives_go=True),
        'exit 124', go='finished, exit 124'),
    Row('timeout of runuser', signalled('timeout 1h etcdctl lock $L -- runuser -u root -- ./holding', SIGALRM), 'exit 124'),
    Row('timeout of su with exec', signalled('timeout 1h etcdctl lock $L -- su root -c "exec ./holding"', SIGALRM), 'exit 124'),
    Row('SIGTERM to the group', signalled('etcdctl lock $L job', SIGTERM, group=True), f'{CLEAN}, exit 255'),
    Row('SIGTERM to the group, without --kill-on-loss',
        lambda caller: signalled(f'etcdctl lock {"" if caller.is_go else "--kill-on-loss=false"} $L job', SIGTERM,
                                 group=True)(caller), f'{CLEAN}, exit 255'),
    Row('SIGINT to the group', signalled('etcdctl lock $L job', SIGINT, group=True), f'{CLEAN}, exit 255'),
    Row('SIGUSR1 to the group', signalled('etcdctl lock $L job', SIGUSR1, group=True), f'{CLEAN}, exit 255'),
    Row('SIGHUP to the group', signalled('etcdctl lock --ttl=600 $L job', SIGHUP, group=True),
        f'{CLEAN}, exit 255', go=f'{CLEAN}, exit -1'),
    Row('SIGQUIT to the group', signalled('etcdctl lock --ttl=600 $L job', SIGQUIT, group=True),
        f'{CLEAN}, exit 3', go=f'{CLEAN}, exit 2'),
    Row('SIGQUIT to the group, and a step that survives it',
        outlived("etcdctl lock --ttl=600 $L -- sh -c 'env --ignore-signal=QUIT job; :'", SIGQUIT, group=True),
        f'{CLEAN}, exit 255', go=RUNS_ON),
    Row('SIGTERM to etcdctl alone', signalled('etcdctl lock $L job', SIGTERM, survives_go=True),
        f'{CLEAN}, exit 255', go=f'finished, {CLEAN}, exit 0'),
    Row('SIGINT to etcdctl alone', signalled('etcdctl lock $L job', SIGINT, survives=True), f'finished, {CLEAN}, exit 0'),
    Row('nohup', signalled('nohup etcdctl lock $L job', SIGHUP, group=True, survives=True), f'finished, {CLEAN}, exit 0'),
    Row('SIGINT to the group, and a step that outlives it', step_remains(SIGINT, Caller.let_finish),
        'finished locked, exit 255', go=RUNS_ON),
    Row('SIGHUP to the group, and a step that outlives it', step_remains(SIGHUP, Caller.let_finish),
        'finished locked, exit 255', go=RUNS_ON),
    Row('SIGUSR1 to the group, and a step that outlives it', step_remains(SIGUSR1, Caller.let_finish),
        'finished locked, exit 255', go=RUNS_ON),
    Row('SIGKILL to the command, and a step that outlives it', crashed_command, 'got SIGTERM locked, exit 255', go=RUNS_ON),
    Row('a trap that exits after SIGINT, and a step that outlives it',
        step_remains(SIGINT, Caller.let_finish, "trap 'exit 130' INT; slow-step & wait"),
        'finished locked, exit 130', go=RUNS_ON),
    Row('a second SIGINT while a step outlives the command',
        step_remains(SIGINT, lambda caller: os.killpg(caller.process.pid, SIGINT)), 'got SIGTERM locked, exit 255', go=RUNS_ON),
    Row('SIGINT after a hangup, while a step outlives the command',
        step_remains(SIGHUP, lambda caller: os.killpg(caller.process.pid, SIGINT)), 'got SIGTERM locked, exit 255', go=RUNS_ON),
    Row('SIGTERM to etcdctl while a step outlives the command',
        step_remains(SIGINT, lambda caller: caller.process.terminate()), 'got SIGTERM locked, exit 255', go=RUNS_ON),
    Row('SIGTERM to the group while a step outlives the command',
        step_remains(SIGHUP, lambda caller: os.killpg(caller.process.pid, SIGTERM)), 'got SIGTERM locked, exit 255', go=RUNS_ON),
    Row('a success after SIGINT, with a process in the background', background_after('', SIGINT, 0), 'exit 0'),
    Row('a failure after a hangup under nohup, with a process in the background', background_after('nohup', SIGHUP, 7), 'exit 7'),
    Row('a daemon', daemon, 'finished, exit 255'),

    Row('--wait 0 for a free lock',
        typed('etcdctl lock --wait 0 --command-timeout=1m $L note ran &> /dev/null; echo $?; cat log'), '0\nran', go='1'),
    Row('--wait 0 for a held lock', second_waiter('--wait 0'), 'code 75, 1 key, exit 0', go='code 1, 1 key, exit 0'),
    Row('--wait 1s for a held lock', second_waiter('--wait 1s'), 'code 75, 1 key, exit 0', go='code 1, 1 key, exit 0'),

    Row('a lost lock', lost_lock, 'exit 255', go='finished, exit 0'),
    Row("a lost lock of another user's command", lost_lock_of_another_user, 'exit 1', go='exit 0'),
    Row('SIGKILL to etcdctl', outlived('etcdctl lock $L stubborn', SIGKILL), 'exit -9', go=RUNS_ON),
    Row('SIGKILL to the group, and a command in another group',
        outlived('etcdctl lock $L timeout 1h stubborn', SIGKILL, group=True), 'exit -9', go=RUNS_ON),

    Row('Ctrl-C', in_terminal('etcdctl lock $L job', ('\x03', 'prompt> ')), f'{CLEAN}, exit 255'),
    Row('Ctrl-C twice', lambda caller: in_terminal("etcdctl lock $L -- sh -c 'slow-step & wait'", *(
        [('\x03', 'prompt> '), Caller.let_finish] if caller.is_go else [('\x03', WAITS), ('\x03', 'prompt> ')]))(caller),
        'got SIGTERM locked, exit 255', go='finished unlocked, exit 255'),
    Row('kill %1', in_terminal('etcdctl lock $L job & echo', ('kill %1; wait $!\n',)), f'{CLEAN}, exit 255'),
    Row('Ctrl-Z, then bg', in_terminal('etcdctl lock --ttl=600 $L job', CTRL_Z, ('bg\n', 'prompt> '), Caller.let_finish,
                                       ('wait %1\n', 'prompt> ')), f'finished, {CLEAN}, exit 0'),
    Row('Ctrl-Z, then fg', in_terminal('etcdctl lock --ttl=600 $L job', CTRL_Z, Caller.let_finish, ('fg\n', 'prompt> ')),
        f'finished, {CLEAN}, exit 0'),
    Row('Ctrl-Z at a password prompt', password, 'hidden, echo on', go='shown, echo on'),

    Row('nested locks', typed('etcdctl lock $L-a -- etcdctl lock $L-b -- etcdctl get --prefix $L | grep -c /'), '2'),
    Row('timeout of nested locks', signalled('timeout 1h etcdctl lock $L-a -- etcdctl lock $L-b job', SIGALRM),
        f'{CLEAN}, exit 124'),
    Row('SIGTERM to the outer of nested locks',
        signalled('etcdctl lock $L-a -- etcdctl lock $L-b job', SIGTERM, survives_go=True),
        f'{CLEAN}, exit 255', go=f'finished, {CLEAN}, exit 0'),
    Row('the exit code as process 1', typed("unshare --pid --fork etcdctl lock $L -- sh -c 'exit 7'; echo $?"),
        'Error: exit status 7\n7'),
    Row('SIGTERM to process 1', process_1, 'exit 255', go='finished, exit 0'),
]


def check(row, kind, etcdctl, endpoint):
    """Returns a description of the row's failure, or None."""
    caller = Caller(etcdctl, endpoint, is_go=kind == 'go')
    expected = row.go if caller.is_go and row.go is not None else row.result
    try:
        try:
            result = row.call(caller)
        except Exception as error:
            result = error
        if result == expected:
            return None
        printed = (caller.read('output') + caller.screen)[:2000]
        return (f'{row.name}: expected {expected!r}, got {result!r}\n'
                f'  printed {printed!r}, noted {caller.read("log")!r}, left {caller.states()}')
    finally:
        caller.close()


def main(kind, etcdctl, endpoint, part=''):
    rows = [row for row in TABLE if part in row.name]
    with ThreadPoolExecutor(4) as pool:
        failures = [failure for failure in pool.map(lambda row: check(row, kind, etcdctl, endpoint), rows) if failure]
    print(*failures, f'{len(failures)} of {len(rows)} rows failed', sep='\n')
    return 1 if failures or not rows else 0


if __name__ == '__main__':
    sys.exit(main(*sys.argv[1:]))
