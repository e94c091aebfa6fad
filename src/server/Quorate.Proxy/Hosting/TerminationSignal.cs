using System.Runtime.InteropServices;
using Quorate.Diagnostics.Processes;

namespace Quorate.Proxy.Hosting;

/// <summary>
/// Cancels a token on the first signal to terminate, instead of ending the process. The proxy can then remove its registration
/// from the cluster before it exits.
/// </summary>
internal sealed class TerminationSignal : IDisposable
{
    private const int SignalBase = 128;
    private const int Interrupt = 2;
    private const int Terminate = 15;

    private readonly CancellationTokenSource _ending = new();
    private readonly StopSignals _signals;

    public TerminationSignal() => _signals = new StopSignals(End);

    public CancellationToken Token => _ending.Token;

    /// <summary>
    /// The exit code for the received signal, by the convention of shells: 143 for SIGTERM, and 130, the code of SIGINT, for any
    /// other. It is 0 before a signal. On Windows it stays 0, because any other code marks a stopped service as failed.
    /// </summary>
    public int ExitCode { get; private set; }

    public void Dispose()
    {
        _signals.Dispose();
        _ending.Dispose();
    }

    private void End(PosixSignalContext context)
    {
        // Handle only the first signal; a second one ends the process at once.
        context.Cancel = !_ending.IsCancellationRequested;
        ExitCode = OperatingSystem.IsWindows() ? 0 : SignalBase + (context.Signal == PosixSignal.SIGTERM ? Terminate : Interrupt);
        _ending.Cancel();
    }
}
