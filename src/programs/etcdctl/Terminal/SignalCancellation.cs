using System.Runtime.InteropServices;
using Quorate.Diagnostics.Processes;

namespace Quorate.Etcdctl.Terminal;

/// <summary>
/// Cancels a token at the first SIGINT or SIGTERM, so that a command can release what it holds, for example a lock. A second
/// signal ends the process, unless <see cref="SwallowsAll"/> is set.
/// </summary>
internal sealed class SignalCancellation : IDisposable
{
    private readonly CancellationTokenSource _received = new();
    private readonly CancellationTokenSource _terminated = new();
    private readonly StopSignals _signals;
    private int _interrupts;

    public SignalCancellation() => _signals = new StopSignals(Handle);

    public CancellationToken Token => _received.Token;

    /// <summary>Like <see cref="Token"/>, but only for SIGTERM.</summary>
    public CancellationToken Terminated => _terminated.Token;

    /// <summary>How often SIGINT has arrived.</summary>
    public int Interrupts => Volatile.Read(ref _interrupts);

    /// <summary>
    /// Whether later signals leave the process running too. "lock" needs that, or its child process could outlive the lock.
    /// </summary>
    public bool SwallowsAll { get; init; }

    public void Dispose()
    {
        _signals.Dispose();
        _received.Dispose();
        _terminated.Dispose();
    }

    private void Handle(PosixSignalContext signal)
    {
        signal.Cancel = SwallowsAll || !_received.IsCancellationRequested;
        if (signal.Signal == PosixSignal.SIGTERM)
        {
            _ = _terminated.CancelAsync();
        }
        else
        {
            Interlocked.Increment(ref _interrupts);
        }

        _received.Cancel();
    }
}
