using System.IO.Compression;
using System.Text;
using Microsoft.Extensions.Time.Testing;
using Quorate.Diagnostics.Logging;

namespace Quorate.Server.Tests.Operations;

/// <summary>A full log file is rotated, and old files are deleted (spec 06 §12.4).</summary>
public sealed class LogRotationTests : IDisposable
{
    private readonly string _folder = Directory.CreateTempSubdirectory("quorate-log-").FullName;
    private readonly FakeTimeProvider _time = new(new DateTimeOffset(2026, 2, 3, 4, 5, 6, TimeSpan.Zero));

    private string[] Files => [.. Directory.GetFiles(_folder).Select(path => Path.GetFileName(path))
        .Order(StringComparer.Ordinal)];

    public void Dispose() => Directory.Delete(_folder, recursive: true);

    [Fact]
    public void The_log_file_is_rotated_before_a_line_that_would_take_it_over_its_size_limit()
    {
        Write(new LogRotation(10, 0, 0, LocalTime: false, Compress: false), "12345\n", "123\n", "again\n", "longer than a file\n",
            "end\n");
        Assert.Equal(["e-2026-02-03T04-05-08.000.log", "e-2026-02-03T04-05-09.000.log", "e-2026-02-03T04-05-10.000.log", "e.log"],
            Files);
        Assert.Equal(["12345\n123\n", "again\n", "longer than a file\n", "end\n"],
            Files.Select(name => File.ReadAllText(Path.Combine(_folder, name))));
    }

    [Fact]
    [NotOnWindows]
    public void The_log_continues_after_a_rotation_could_not_open_the_new_file()
    {
        string path = Path.Combine(_folder, "e.log");
        using var output = new RotatingFileOutput(path, new LogRotation(3, 0, 0, LocalTime: false, Compress: false), _time);
        output.Write(LogLevel.Info, "one\n"u8.ToArray());
        Directory.Delete(_folder, recursive: true);
        output.Write(LogLevel.Info, "lost\n"u8.ToArray());
        Directory.CreateDirectory(_folder);
        output.Write(LogLevel.Info, "two\n"u8.ToArray());
        Assert.Equal("two\n", File.ReadAllText(path));
    }

    /// <summary>Also checks that the rotated files are compressed.</summary>
    [Fact]
    public void Log_rotation_keeps_only_the_configured_number_of_rotated_files()
    {
        File.WriteAllText(Path.Combine(_folder, "e-mine.log"), "not of the rotation");
        Write(new LogRotation(3, 0, 2, LocalTime: false, Compress: true), "one\n", "two\n", "three\n", "four\n");
        Assert.Equal(["e-2026-02-03T04-05-08.000.log.gz", "e-2026-02-03T04-05-09.000.log.gz", "e-mine.log", "e.log"], Files);
        using var reader = new StreamReader(new GZipStream(File.OpenRead(Path.Combine(_folder, Files[1])),
            CompressionMode.Decompress));
        Assert.Equal("three\n", reader.ReadToEnd());
    }

    [Fact]
    public void Rotated_files_are_deleted_after_the_maximum_age()
    {
        var rotation = new LogRotation(3, MaxDays: 1, 0, LocalTime: false, Compress: false);
        Write(rotation, "one\n", "two\n");
        _time.Advance(TimeSpan.FromDays(2));
        Write(rotation, "three\n");
        Assert.Equal(["e-2026-02-05T04-05-08.000.log", "e.log"], Files);
    }

    [Fact]
    [System.Runtime.Versioning.UnsupportedOSPlatform("windows")]
    [NotOnWindows]
    public void Rotated_log_files_keep_the_Unix_permissions_of_the_original_log_file()
    {
        const UnixFileMode Mode = UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.GroupRead;
        string path = Path.Combine(_folder, "e.log");
        File.WriteAllText(path, "one\n");
        File.SetUnixFileMode(path, Mode);
        Write(new LogRotation(3, 0, 0, LocalTime: false, Compress: true), "two\n", "three\n");
        Assert.Equal([Mode, Mode, Mode], Files.Select(name => File.GetUnixFileMode(Path.Combine(_folder, name))));
    }

    /// <summary>Writes the lines, and advances the clock by one second after each.</summary>
    private void Write(LogRotation rotation, params string[] lines)
    {
        using var output = new RotatingFileOutput(Path.Combine(_folder, "e.log"), rotation, _time);
        foreach (string line in lines)
        {
            output.Write(LogLevel.Info, Encoding.UTF8.GetBytes(line));
            _time.Advance(TimeSpan.FromSeconds(1));
        }
    }
}
