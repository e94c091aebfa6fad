namespace Quorate.Diagnostics.Logging;

/// <summary>
/// A destination for finished log lines. It ignores errors, because a log that cannot be written must not stop the member.
/// </summary>
internal interface ILogOutput : IDisposable
{
    /// <param name="line">The line, including its line feed.</param>
    void Write(LogLevel level, byte[] line);

    /// <summary>
    /// How long the output has been blocked on the line that it is writing; zero if none is being written, or if the output does
    /// not measure it.
    /// </summary>
    TimeSpan LineDuration => TimeSpan.Zero;

    /// <summary>
    /// If the output has a queue, closes it and waits briefly until its lines are written. Returns false if some may be left.
    /// </summary>
    bool TryDrain() => true;
}
