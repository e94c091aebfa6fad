using System.Net.Security;
using System.Reflection;
using System.Runtime.InteropServices;
using Quorate.Protocol.Transport.Tls;

namespace Quorate.Http.Tls;

/// <summary>Reaches the OpenSSL object behind an <see cref="SslStream"/>, for settings that .NET does not offer.</summary>
internal static unsafe class OpenSslConnection
{
    // This is a private field of SslStream. It is used only on .NET 11, because another version may use OpenSSL differently, or
    // keep something else in the field.
    private static readonly FieldInfo? s_field = OpenSsl.IsAvailable && Environment.Version.Major == 11
        ? typeof(SslStream).GetField("_securityContext", BindingFlags.Instance | BindingFlags.NonPublic) : null;

    private static readonly nint s_control = IsAvailable ? OpenSsl.Function("SSL_ctrl") : 0;

    public static bool IsAvailable => s_field is not null;

    /// <summary>
    /// Returns the handle of a stream's OpenSSL connection. Returns null if this platform or version of .NET offers no access to
    /// it, if the client's hello has not been read yet, or if the handle is closed.
    /// </summary>
    public static SafeHandle? Of(SslStream? stream) => stream is not null
        && s_field?.GetValue(stream) is SafeHandle { IsClosed: false, IsInvalid: false } handle ? handle : null;

    /// <summary>Makes OpenSSL free its two buffers of 17 KiB whenever they are empty. No read or write may be running.</summary>
    public static void ReleaseIdleBuffers(SslStream? stream)
    {
        // SSL_CTRL_MODE and SSL_MODE_RELEASE_BUFFERS.
        const int AddMode = 33, ReleaseBuffers = 0x10;
        if (Of(stream) is { } handle)
        {
            var control = (delegate* unmanaged<nint, int, nint, nint, nint>)s_control;
            control(handle.DangerousGetHandle(), AddMode, ReleaseBuffers, 0);
            GC.KeepAlive(handle);
        }
    }
}
