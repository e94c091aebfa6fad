using Microsoft.Extensions.Logging;
using Quorate.Diagnostics.Supervision;
using Quorate.Http.Listening;

namespace Quorate.Http.Hosting;

/// <summary>Reports the exceptions that Kestrel catches and only logs, except those that mean a lost connection.</summary>
internal sealed class KestrelErrorReporter(Supervisor supervisor) : ILoggerProvider, ILogger
{
    public const string Category = "Microsoft.AspNetCore.Server.Kestrel";

    // The ids under which Kestrel logs an unexpected exception of its own, and an exception from a request handler.
    private const int Unexpected = 0;
    private const int HandlerFailed = 13;

    public ILogger CreateLogger(string categoryName) => this;

    public IDisposable? BeginScope<TState>(TState state)
        where TState : notnull => null;

    public bool IsEnabled(LogLevel logLevel) => logLevel >= LogLevel.Error;

    public void Log<TState>(LogLevel logLevel, EventId eventId, TState state, Exception? exception,
        Func<TState, Exception?, string> formatter)
    {
        // Report only these two events. Kestrel's other errors are caused by what a client has sent, and are no fault of the
        // server.
        if (IsEnabled(logLevel) && eventId.Id is Unexpected or HandlerFailed && exception is not null)
        {
            HttpFailures.Report(supervisor, exception);
        }
    }

    public void Dispose()
    {
        // Nothing to release.
    }
}
