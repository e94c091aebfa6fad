namespace Quorate.Storage.Files;

/// <summary>
/// Turns every failure of a file operation into an <see cref="IOException"/> that names the path. .NET reports denied permission
/// as an <see cref="UnauthorizedAccessException"/>, which is not an I/O exception; it becomes the inner exception.
/// </summary>
internal static class FileErrors
{
    public static bool NeedsTranslation(Exception error, string path) => error is UnauthorizedAccessException
        || (error is IOException && !error.Message.Contains(path, StringComparison.Ordinal));

    public static IOException Translate(string call, string path, Exception error) =>
        new($"{call} {path}: {(error is UnauthorizedAccessException ? "permission denied" : error.Message)}", error);

    public static FileNotFoundException NotFound(string call, string path) =>
        new($"{call} {path}: no such file or directory", path);

    /// <summary>Runs a call that needs space. Returns false if the disk is full.</summary>
    public static bool TryAllocate(Action call)
    {
        try
        {
            call();
            return true;
        }
        catch (IOException error) when (IsDiskFull(error))
        {
            return false;
        }
    }

    /// <summary>Whether the disk, or the user's quota on it, has no free space.</summary>
    public static bool IsDiskFull(Exception error)
    {
        const int NoSpace = 28;
        const int Win32 = unchecked((int)0x80070000), DiskFull = 112, HandleDiskFull = 39, QuotaExceeded = 1295;
        int overQuota = OperatingSystem.IsMacOS() ? 69 : 122;
        return OperatingSystem.IsWindows()
            ? HasCode(error, Win32 | DiskFull) || HasCode(error, Win32 | HandleDiskFull) || HasCode(error, Win32 | QuotaExceeded)
            : HasCode(error, NoSpace) || HasCode(error, overQuota);
    }

    /// <summary>
    /// Whether an I/O error, or an I/O error that caused it, has this code as its <c>HResult</c>. On Unix, the code is the value
    /// of errno, as in .NET's own exceptions.
    /// </summary>
    public static bool HasCode(Exception? error, int code) =>
        error is IOException && (error.HResult == code || HasCode(error.InnerException, code));

    public static T Run<T>(string call, string path, Func<T> operation)
    {
        try
        {
            return operation();
        }
        catch (Exception error) when (NeedsTranslation(error, path))
        {
            throw Translate(call, path, error);
        }
    }

    public static void Run(string call, string path, Action operation) => Run(call, path, () =>
    {
        operation();
        return 0;
    });
}
