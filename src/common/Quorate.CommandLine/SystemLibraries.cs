using System.Runtime.InteropServices;

namespace Quorate.CommandLine;

/// <summary>Checks for system libraries that the programs need in addition to the C library.</summary>
internal static class SystemLibraries
{
    /// <summary>The OpenSSL libraries that .NET supports.</summary>
    private static readonly string[] s_openSsl = ["libssl.so.3", "libssl.so.4", "libssl.so.1.1"];

    /// <summary>
    /// Where distributions keep the usual one. Finding it there saves loading it, which takes an eighth of the CPU time of a
    /// short command without TLS.
    /// </summary>
    private static readonly string[] s_usualFiles =
        ["/usr/lib/x86_64-linux-gnu/libssl.so.3", "/usr/lib/aarch64-linux-gnu/libssl.so.3", "/usr/lib64/libssl.so.3"];

    /// <summary>
    /// Checks for OpenSSL on Linux, unless the user has chosen a version of it in the environment. Without OpenSSL, .NET ends the
    /// process with a stack trace as soon as it computes a hash. This prints one line to standard error instead, which names the
    /// missing package.
    /// </summary>
    /// <returns>False if the library is missing, so that the program cannot run.</returns>
    public static bool AreFound()
    {
        string? chosen = Environment.GetEnvironmentVariable("DOTNET_OPENSSL_VERSION_OVERRIDE");
        if (!OperatingSystem.IsLinux() || !string.IsNullOrEmpty(chosen)
            || s_usualFiles.Any(path => new FileInfo(path) is { Exists: true, Length: > 0 })
            || s_openSsl.Any(name => NativeLibrary.TryLoad(name, out _)))
        {
            return true;
        }

        Console.Error.WriteLine("OpenSSL is missing: install the package with libssl.so.3 (libssl3 on Debian, Ubuntu and Alpine, "
            + "openssl-libs on Fedora and Red Hat)");
        return false;
    }
}
