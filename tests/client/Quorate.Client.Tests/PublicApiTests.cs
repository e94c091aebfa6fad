using System.Text.RegularExpressions;

namespace Quorate.Client.Tests;

/// <summary>
/// The public API of the packages changes only on purpose. Everything in the folder Released must still exist.
/// </summary>
public sealed partial class PublicApiTests
{
    [Theory]
    [InlineData("Quorate.Client", typeof(EtcdClient))]
    [InlineData("Quorate.Client.DependencyInjection", typeof(DependencyInjection.EtcdClientServices))]
    [InlineData("Quorate.Client.OpenTelemetry", typeof(OpenTelemetry.EtcdInstrumentation))]
    public void It_changes_only_on_purpose(string project, Type type) => PublicApi.IsUnchanged(project, type);

    [Theory]
    [InlineData("Quorate.Client", typeof(EtcdClient))]
    [InlineData("Quorate.Client.DependencyInjection", typeof(DependencyInjection.EtcdClientServices))]
    [InlineData("Quorate.Client.OpenTelemetry", typeof(OpenTelemetry.EtcdInstrumentation))]
    public void What_was_released_is_still_there(string project, Type type)
    {
        string released = File.ReadAllText(Path.Combine(PublicApi.Repository(), "tests/client/Quorate.Client.Tests/Released",
            $"{project}.txt"));
        Assert.NotEmpty(Members(released));
        Assert.Empty(Members(released).Except(Members(PublicApi.Of(type))));
    }

    /// <summary>Returns each member with its type. It omits attributes, because callers do not depend on them.</summary>
    private static IEnumerable<string> Members(string api)
    {
        string type = "";
        foreach (string line in api.Split('\n').Where(line => line.Trim() is not ("" or "{" or "}")))
        {
            string member = Attribute().Replace(line.Trim(), "");
            type = line.StartsWith("        ", StringComparison.Ordinal) ? type : member;
            yield return $"{type}: {member}";
        }
    }

    [GeneratedRegex(@"\[[A-Z][\w.]+(\(.*?\))?\] ?")]
    private static partial Regex Attribute();
}
