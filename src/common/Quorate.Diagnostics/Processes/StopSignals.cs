using System.Runtime.InteropServices;

namespace Quorate.Diagnostics.Processes;

/// <summary>
/// Reports every way in which a system asks a program to stop, as SIGINT or SIGTERM. On Windows, Ctrl-C and Ctrl-Break count as
/// SIGINT; closing the console, a shutdown and stopping the service count as SIGTERM.
/// </summary>
internal sealed class StopSignals : IDisposable
{
    private readonly Action<PosixSignalContext> _handle;
    private readonly List<IDisposable> _registrations = [];
    private volatile bool _isBlockingHandler;

    /// <param name="handle">Called on another thread. Unless it cancels the context, the process ends at once.</param>
    public StopSignals(Action<PosixSignalContext> handle)
    {
        _handle = handle;
        _registrations.Add(PosixSignalRegistration.Create(PosixSignal.SIGINT, handle));
        if (!OperatingSystem.IsWindows())
        {
            _registrations.Add(PosixSignalRegistration.Create(PosixSignal.SIGTERM, handle));
            InheritedSignals.EnableInterrupt();
            return;
        }

        _registrations.Add(PosixSignalRegistration.Create(PosixSignal.SIGQUIT,
            context => context.Cancel = Report(PosixSignal.SIGINT)));
        _registrations.Add(PosixSignalRegistration.Create(PosixSignal.SIGHUP, HandleLastEvent));
        _registrations.Add(PosixSignalRegistration.Create(PosixSignal.SIGTERM, HandleLastEvent));
        _registrations.Add(WindowsService.Stopping.Register(() => Report(PosixSignal.SIGTERM)));
    }

    public void Dispose()
    {
        // On Windows, removing a handler waits until a running one returns. HandleLastEvent may block until the process ends, so
        // once it has been called, the handlers stay registered.
        if (!_isBlockingHandler)
        {
            _registrations.ForEach(registration => registration.Dispose());
        }
    }

    /// <summary>Passes a signal to the program's handler. Returns true if the program wants to shut down by itself.</summary>
    private bool Report(PosixSignal signal)
    {
        var context = new PosixSignalContext(signal);
        _handle(context);
        return context.Cancel;
    }

    /// <summary>
    /// Handles the closing of the console or a shutdown. Windows ends the process as soon as this handler returns, or at the
    /// latest after a few seconds. So if the program wants to stop by itself, this blocks to give it that time.
    /// </summary>
    private void HandleLastEvent(PosixSignalContext context)
    {
        _isBlockingHandler = true;
        if (Report(PosixSignal.SIGTERM))
        {
            Thread.Sleep(Timeout.Infinite);
        }
    }
}
