using System.Globalization;
using System.IO.Compression;

namespace Quorate.Diagnostics.Logging;

/// <summary>
/// A log file that is renamed and started anew when the next line would exceed its maximum size. The name of the renamed file
/// contains the time of the rotation (spec 06 §12.4). Not thread-safe.
/// </summary>
internal sealed class RotatingFileOutput : ILogOutput
{
    private const string TimeFormat = "yyyy-MM-dd'T'HH-mm-ss.fff";
    private const string Packed = ".gz";

    private readonly string _path;
    private readonly string _stem;
    private readonly string _extension;
    private readonly LogRotation _rotation;
    private readonly TimeProvider _time;
    private UnixFileMode _mode;

    /// <summary>The open log file; null from the start of a rotation until <c>OpenFile</c> has opened the path again.</summary>
    private AppendedFile? _file;

    public RotatingFileOutput(string path, LogRotation rotation, TimeProvider time, UnixFileMode mode = AppendedFile.DefaultMode)
    {
        _path = Path.GetFullPath(path);
        _rotation = rotation;
        _time = time;
        _extension = Path.GetExtension(_path);
        _stem = Path.GetFileNameWithoutExtension(_path) + "-";
        _mode = mode;
        _file = new AppendedFile(_path, mode);
    }

    private AppendedFile OpenFile => _file ??= new AppendedFile(_path, _mode);

    public void Write(LogLevel level, byte[] line)
    {
        try
        {
            Append(line);
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException or ObjectDisposedException)
        {
            // The log itself has failed, so there is no place to report the error.
        }
    }

    /// <summary>Like <see cref="Write"/>, but throws the errors of the file.</summary>
    public void Append(ReadOnlySpan<byte> lines)
    {
        try
        {
            if (OpenFile.Length is > 0 and long length && length + lines.Length > _rotation.MaxBytes)
            {
                Rotate();
            }
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            // A file that cannot be renamed, such as one that is mounted into a container, keeps growing.
        }

        OpenFile.WriteWhole(lines);
    }

    public void Dispose() => _file?.Dispose();

    /// <summary>
    /// Returns the permissions of a log file, for the next log file or a compressed copy. If the file is missing, and on Windows,
    /// they are read and write for the owner.
    /// </summary>
    private static UnixFileMode ModeOf(string path) =>
        OperatingSystem.IsWindows() || !File.Exists(path) ? UnixFileMode.UserRead | UnixFileMode.UserWrite
            : File.GetUnixFileMode(path);

    private static FileStreamOptions Packing(string path)
    {
        var options = new FileStreamOptions { Mode = FileMode.Create, Access = FileAccess.Write };
        if (!OperatingSystem.IsWindows())
        {
            options.UnixCreateMode = ModeOf(path);
        }

        return options;
    }

    private void Rotate()
    {
        _mode = ModeOf(_path);
        OpenFile.Dispose();
        _file = null;
        DateTimeOffset now = _rotation.LocalTime ? _time.GetLocalNow() : _time.GetUtcNow();
        string aside = Path.Combine(Path.GetDirectoryName(_path)!, _stem + now.ToString(TimeFormat, CultureInfo.InvariantCulture)
            + _extension);
        File.Move(_path, aside, overwrite: true);
        if (_rotation.Compress)
        {
            Pack(aside);
        }

        RemoveOld();
    }

    private static void Pack(string path)
    {
        using (FileStream from = File.OpenRead(path))
        using (var to = new GZipStream(new FileStream(path + Packed, Packing(path)), CompressionLevel.Fastest))
        {
            from.CopyTo(to);
        }

        File.Delete(path);
    }

    private void RemoveOld()
    {
        DateTime Of(string path)
        {
            string name = Path.GetFileName(path);
            name = name.EndsWith(Packed, StringComparison.Ordinal) ? name[..^Packed.Length] : name;
            return name.Length == _stem.Length + TimeFormat.Replace("'", "", StringComparison.Ordinal).Length + _extension.Length
                && DateTime.TryParseExact(name[_stem.Length..^_extension.Length], TimeFormat, CultureInfo.InvariantCulture,
                    DateTimeStyles.None, out DateTime time)
                ? time
                : DateTime.MaxValue;
        }

        DateTime now = (_rotation.LocalTime ? _time.GetLocalNow() : _time.GetUtcNow()).DateTime;
        (string Path, DateTime Time)[] aside = [.. Directory.GetFiles(Path.GetDirectoryName(_path)!, $"{_stem}*")
            .Select(path => (path, Of(path))).Where(file => file.Item2 != DateTime.MaxValue).OrderByDescending(file =>
                file.Item2)];
        for (int index = 0; index < aside.Length; index++)
        {
            bool isTooMany = _rotation.MaxBackups > 0 && index >= _rotation.MaxBackups;
            bool isTooOld = _rotation.MaxDays > 0 && now - aside[index].Time > TimeSpan.FromDays(_rotation.MaxDays);
            if (isTooMany || isTooOld)
            {
                File.Delete(aside[index].Path);
            }
        }
    }
}
