namespace Quorate.Diagnostics.Logging;

/// <summary>A log file that other programs, such as logrotate, may rename or truncate.</summary>
internal sealed class FileOutput(string path) : ILogOutput
{
    private readonly AppendedFile _file = new(path);

    public void Write(LogLevel level, byte[] line)
    {
        try
        {
            _file.Write(line);
        }
        catch (IOException)
        {
            // The log itself has failed, so there is no place to report the error.
        }
    }

    public void Dispose() => _file.Dispose();
}
