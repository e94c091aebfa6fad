using Microsoft.Extensions.Logging;

namespace Quorate.Extensions.Configuration;

/// <summary>
/// Writes warnings and errors to the standard error stream. It is the default for the configuration provider, because a program
/// reads its settings before it has any loggers.
/// </summary>
internal sealed class StandardErrorLogger(string category) : ILogger, ILoggerFactory
{
    public ILogger CreateLogger(string categoryName) => this;

    public void AddProvider(ILoggerProvider provider) => throw new NotSupportedException();

    public void Dispose()
    {
    }

    public IDisposable? BeginScope<TState>(TState state)
        where TState : notnull => null;

    public bool IsEnabled(LogLevel logLevel) => logLevel >= LogLevel.Warning;

    public void Log<TState>(LogLevel logLevel, EventId eventId, TState state, Exception? exception,
        Func<TState, Exception?, string> formatter)
    {
        if (IsEnabled(logLevel))
        {
            Console.Error.WriteLine($"{logLevel}: {category}: {formatter(state, exception)}\n{exception}".TrimEnd());
        }
    }
}
