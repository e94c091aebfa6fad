using Microsoft.Extensions.Logging;

namespace Quorate.Http.Tls;

/// <summary>
/// Receives Kestrel's log messages about failed TLS handshakes, and stores the exception with the connection attempt.
/// </summary>
internal sealed class HandshakeErrorCapture : ILoggerProvider, ILogger
{
    public const string Category = "Microsoft.AspNetCore.Server.Kestrel.Https";

    public ILogger CreateLogger(string categoryName) => this;

    public IDisposable? BeginScope<TState>(TState state)
        where TState : notnull => null;

    public bool IsEnabled(Microsoft.Extensions.Logging.LogLevel logLevel) => TlsHandshakeState.Current.Value is not null;

    public void Log<TState>(Microsoft.Extensions.Logging.LogLevel logLevel, EventId eventId, TState state, Exception? exception,
        Func<TState, Exception?, string> formatter)
    {
        if (exception is not null && TlsHandshakeState.Current.Value is { } attempt)
        {
            attempt.Failure ??= exception;
        }
    }

    public void Dispose()
    {
        // Nothing to release.
    }
}
