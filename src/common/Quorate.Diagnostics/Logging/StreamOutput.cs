namespace Quorate.Diagnostics.Logging;

/// <summary>A standard stream. Each line is flushed at once.</summary>
internal sealed class StreamOutput(Stream stream, Lock gate) : ILogOutput
{
    public void Write(LogLevel level, byte[] line)
    {
        try
        {
            using Lock.Scope whole = gate.EnterScope();
            stream.Write(line);
            stream.Flush();
        }
        catch (IOException)
        {
            // The log itself has failed, so there is no place to report the error.
        }
    }

    public void Dispose() => stream.Dispose();
}
