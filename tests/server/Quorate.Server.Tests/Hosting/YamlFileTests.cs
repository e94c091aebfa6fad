using System.Text;
using Quorate.Server.Hosting.Configuration;
using YamlDotNet.Core;

namespace Quorate.Server.Tests.Hosting;

public sealed class YamlFileTests
{
    /// <summary>
    /// A fuzzer found these inputs, given here in base64. The first byte of each selects the fuzzer's mode and is not YAML.
    /// </summary>
    [Theory]
    [InlineData("AW5hbWU6IG0xCmRhdGEtZGlyOiAvZApsaXN0ZW4tcGVlci11cmxzOiB7aHR0cDovLzEuMi4zLjQ6lpaWlj"
        + "IzODAKY2xpZW50LXRyYW5zcG/TdC1zZWN1cml0eToKICBj"
        + "ZXJ0LWZpbGU6IGEKICBjbGllbnQtY2VydC1hdXRoOiB0cnVlCg==")]
    [InlineData("YS4uLgAtLGZlYXR3ci0taG8tLXBlZXItYXV0by10bHM9PXNvc3Qtd2iAdCVsaXN0PWU=")]
    [InlineData("YWN0SGFzaEJoZWNrPXRlY3VyaWt0JzoKFhYWFhYWFi1IYXNoQ2gAAHs9dHIKLWh0dHA6Ly9hOjEs"
        + "AGs9dHIKLQogIGNlcnQALS1uYW0AAAAAAABhcAAAAQAAANTUAH9hdF8tZGly"
        + "vS9gCnRSdWUtLQoAAGFtAAABAAB/YXRfLWRpcr0AAAp0cFJ1ZS0KIC0tcGRlci1za2lwLWNsaWVudC1zYQ==")]
    public void Malformed_YAML_throws_a_YamlException(string text) =>
        Assert.ThrowsAny<YamlException>(() => YamlFile.Read(Encoding.UTF8.GetString(Convert.FromBase64String(text).AsSpan(1))));
}
