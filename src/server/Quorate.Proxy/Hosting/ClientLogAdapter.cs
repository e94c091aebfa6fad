using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;
using Quorate.Diagnostics.Logging;
using LogLevel = Microsoft.Extensions.Logging.LogLevel;

namespace Quorate.Proxy.Hosting;

/// <summary>Writes the log messages of the client library in etcd's log format.</summary>
internal sealed class ClientLogAdapter(EtcdLog log) : ILoggerFactory, ILogger
{
    public ILogger CreateLogger(string categoryName) =>
        categoryName.StartsWith("Quorate", StringComparison.Ordinal) ? this : NullLogger.Instance;

    public void AddProvider(ILoggerProvider provider) => throw new NotSupportedException();

    public IDisposable? BeginScope<TState>(TState state)
        where TState : notnull => null;

    public bool IsEnabled(LogLevel logLevel) => log.IsEnabled(ToEtcd(logLevel));

    public void Log<TState>(LogLevel logLevel, EventId eventId, TState state, Exception? exception,
        Func<TState, Exception?, string> formatter) => log.Write(ToEtcd(logLevel), formatter(state, exception), []);

    public void Dispose()
    {
    }

    private static Diagnostics.Logging.LogLevel ToEtcd(LogLevel level) => level switch
    {
        LogLevel.Trace or LogLevel.Debug => Diagnostics.Logging.LogLevel.Debug,
        LogLevel.Information => Diagnostics.Logging.LogLevel.Info,
        LogLevel.Warning => Diagnostics.Logging.LogLevel.Warn,
        _ => Diagnostics.Logging.LogLevel.Error,
    };
}
