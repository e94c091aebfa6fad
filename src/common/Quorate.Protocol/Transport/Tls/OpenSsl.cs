using System.Runtime.InteropServices;
using System.Security.Cryptography;

namespace Quorate.Protocol.Transport.Tls;

/// <summary>The OpenSSL library that .NET has loaded on Linux, for the few functions that .NET does not expose.</summary>
internal static class OpenSsl
{
    private static readonly nint s_library = Load();

    /// <summary>Whether the library was found. It never is on other systems.</summary>
    public static bool IsAvailable => s_library != 0;

    /// <summary>Returns the address of a function of libssl or libcrypto.</summary>
    public static nint Function(string name) => NativeLibrary.GetExport(s_library, name);

    /// <summary>
    /// Loads exactly the version of OpenSSL that .NET uses; 0 if that fails. Several versions may be installed, and objects of
    /// one must not be passed to another.
    /// </summary>
    private static unsafe nint Load()
    {
        if (!OperatingSystem.IsLinux())
        {
            return 0;
        }

        long version = SafeEvpPKeyHandle.OpenSslVersion, major = version >> 28;
        return NativeLibrary.TryLoad(major == 1 ? "libssl.so.1.1" : $"libssl.so.{major}", out nint library)
            && NativeLibrary.TryGetExport(library, "OpenSSL_version_num", out nint function)
            && (long)((delegate* unmanaged<nuint>)function)() == version ? library : 0;
    }
}
