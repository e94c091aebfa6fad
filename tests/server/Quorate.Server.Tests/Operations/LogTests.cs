using Quorate.Diagnostics.Logging;

namespace Quorate.Server.Tests.Operations;

/// <summary>The formats of log lines (spec 06 §12.1, §12.2).</summary>
public sealed class LogTests : IDisposable
{
    private readonly string _path = Path.GetTempFileName();

    public void Dispose() => File.Delete(_path);

    [Theory]
    [InlineData(false, """{"level":"warn","ts":"TIME","caller":"quorate/server","msg":"a, b","text":"x:\"y\",\\","list":"""
        + """["p","q"],"took":"1.5s"}""")]
    [InlineData(true, "TIME\twarn\tquorate/server\ta, b\t"
        + """{"text": "x:\"y\",\\", "list": ["p", "q"], "took": "1.5s"}""")]
    public void A_log_line_lists_its_fields_in_order_in_the_JSON_and_console_formats(bool isConsole, string expected)
    {
        string line = Written(isConsole, log => log.Warn("a, b", ("text", "x:\"y\",\\"), ("list", (string[])["p", "q"]),
            ("took", TimeSpan.FromSeconds(1.5))));
        string time = System.Text.RegularExpressions.Regex.Match(line,
            @"\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{6}(Z|[+-]\d{4})").Value;
        Assert.Equal(expected + "\n", line.Replace(time, "TIME", StringComparison.Ordinal));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Invisible_characters_are_escaped_in_the_message_and_the_fields(bool isConsole) =>
        Assert.Matches(@"é\\u202e.*zone.*שלום\\u2066", Written(isConsole, log => log.Warn("é\u202e", ("zone", "שלום\u2066"))));

    [Fact]
    public void The_console_log_format_puts_the_logger_name_in_its_own_column() =>
        Assert.EndsWith("\tinfo\traft\tquorate/server\tmessage\n",
            Written(true, log => log.Write("info", "message", [("logger", "raft")])));

    /// <summary>logrotate's "copytruncate" option truncates the file while the server keeps it open.</summary>
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Logging_continues_at_the_start_of_the_log_file_after_another_program_truncates_the_file(bool isRotated)
    {
        using ILogOutput output = isRotated ? new RotatingFileOutput(_path, LogRotation.Parse("{}"), TimeProvider.System)
            : new FileOutput(_path);
        output.Write(LogLevel.Info, "one\n"u8.ToArray());
        using (var file = new FileStream(_path, FileMode.Open, FileAccess.Write, FileShare.ReadWrite))
        {
            file.SetLength(0);
        }

        output.Write(LogLevel.Info, "two\n"u8.ToArray());
        output.Dispose();
        Assert.Equal("two\n", File.ReadAllText(_path));
    }

    [Fact]
    [System.Runtime.Versioning.UnsupportedOSPlatform("windows")]
    [NotOnWindows]
    public void The_umask_determines_the_permissions_of_a_new_log_file()
    {
        string plain = _path + ".plain", rotated = _path + ".rotated";
        try
        {
            File.WriteAllText(plain, "");
            new RotatingFileOutput(rotated, LogRotation.Parse("{}"), TimeProvider.System).Dispose();
            Assert.Equal(File.GetUnixFileMode(plain), File.GetUnixFileMode(rotated));
        }
        finally
        {
            File.Delete(plain);
            File.Delete(rotated);
        }
    }

    private string Written(bool isConsole, Action<EtcdLog> write)
    {
        using (var log = new EtcdLog(LogLevel.Info, [_path], isConsole, TimeProvider.System))
        {
            write(log);
        }

        return File.ReadAllText(_path);
    }
}
