using System.Runtime.InteropServices;

namespace Quorate.Proxy.Hosting;

/// <summary>Waits for a signal to terminate, so that the program can remove its registration before it ends.</summary>
internal sealed class TerminationSignal : IDisposable
{
    private const int SignalBase = 128;
    private const int Interrupt = 2;
    private const int Terminate = 15;

    private readonly CancellationTokenSource _ending = new();
    private readonly PosixSignalRegistration _terminate;
    private readonly PosixSignalRegistration _interrupt;

    public TerminationSignal()
    {
        _terminate = PosixSignalRegistration.Create(PosixSignal.SIGTERM, context => End(context, Terminate));
        _interrupt = PosixSignalRegistration.Create(PosixSignal.SIGINT, context => End(context, Interrupt));
    }

    public CancellationToken Token => _ending.Token;

    /// <summary>The exit code for the received signal, by the convention of shells: 128 plus its number.</summary>
    public int ExitCode { get; private set; }

    public void Dispose()
    {
        _terminate.Dispose();
        _interrupt.Dispose();
        _ending.Dispose();
    }

    private void End(PosixSignalContext context, int signal)
    {
        // Handle only the first signal; a second one ends the process at once.
        context.Cancel = !_ending.IsCancellationRequested;
        ExitCode = SignalBase + signal;
        _ending.Cancel();
    }
}
