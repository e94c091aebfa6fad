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

    /// <summary>An underscore stands for a non-breaking space.</summary>
    [Theory]
    [InlineData("k: \"_a_b_\"", "_a_b_")]
    [InlineData("k:_&anchor_'a_b'_#_it's", "a_b")]
    [InlineData("k:_a_b__#_comment", "a_b")]
    [InlineData("k:_“a_b”_\n", "a_b")]
    [InlineData("#_😀\r\nj:\r\n__i:_1_\r\nk:_'_'_\r\n", "_")]
    [InlineData("k:_a_\n__b\n", "a b")]
    [InlineData("k:_>-_\n__a_b\n__c\n", "a_b c")]
    public void A_non_breaking_space_is_kept_inside_a_value_and_is_a_space_elsewhere(string text, string expected)
    {
        var file = (YamlValue.Mapping)YamlFile.Read(text.Replace('_', '\u00a0'));

        Assert.Equal(expected.Replace('_', '\u00a0'), ((YamlValue.Scalar)file.Entries[^1].Value).Text);
    }
}
