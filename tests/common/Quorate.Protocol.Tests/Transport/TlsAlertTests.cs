using System.Security.Authentication;
using System.Security.Cryptography;
using Quorate.Protocol.Transport.Tls;

namespace Quorate.Protocol.Tests.Transport;

public sealed class TlsAlertTests
{
    [Theory]
    [InlineData(0x0A000460, "reason(1120)", "no application protocol")]
    [InlineData(0x0A000418, "", "unknown certificate authority")]
    [InlineData(0x14094412, "from OpenSSL 1.1", "bad certificate")]
    [InlineData(0x0A0004B0, "", "alert(200)")]
    [InlineData(0x0A0000F6, "unknown alert type", null)]
    [InlineData(0x05800460, "not from libssl", null)]
    public void An_alert_is_recognized_by_its_code_whatever_the_text(int code, string text, string? alert) =>
        Assert.Equal(alert is null ? null : $"remote error: tls: {alert}",
            TlsAlert.Of(new AuthenticationException("", new CryptographicException(text) { HResult = code })));
}
