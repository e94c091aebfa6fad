using System.Text.Json.Nodes;
using Quorate.EndToEnd.Tests.Processes;

namespace Quorate.EndToEnd.Tests.Deployments;

/// <summary>Tests the values of the Helm chart that customize its pods.</summary>
[Interop]
public sealed class ChartValueTests
{
    internal const string PodSettings = "podLabels.a=label,podAnnotations.a=note,priorityClassName=high,imagePullPolicy=Never,"
        + "serviceAccountName=account,extraEnv[0].name=TZ,extraEnv[0].value=UTC,extraVolumes[0].name=ca,"
        + "extraVolumes[0].configMap.name=ca,extraVolumeMounts[0].name=ca,extraVolumeMounts[0].mountPath=/ca,"
        + "nodeAffinity.preferredDuringSchedulingIgnoredDuringExecution[0].weight=7,"
        + "podSecurityContext.runAsUser=1000680000,securityContext.readOnlyRootFilesystem=false";

    public static TheoryData<string> Templates => ["statefulset", "backup", "rescue", "initialize"];

    [Theory]
    [MemberData(nameof(Templates))]
    public async Task Pod_settings_are_added_to_the_defaults(string template)
    {
        PodManifest pod = await RenderAsync(template, PodSettings);
        (JsonNode metadata, JsonNode spec, JsonNode container) = (pod.Template["metadata"]!, pod.PodSpec, pod.Container);

        Assert.Equal("label note", $"{metadata["labels"]!["a"]} {metadata["annotations"]!["a"]}");
        Assert.Equal("high account", $"{spec["priorityClassName"]} {spec["serviceAccountName"]}");
        Assert.Equal("Never", $"{container["imagePullPolicy"]}");
        Assert.Contains("""{"weight":7}""", spec["affinity"]!["nodeAffinity"]!.ToJsonString());
        Assert.Contains("""{"name":"TZ","value":"UTC"}""", container["env"]!.ToJsonString());
        Assert.Contains("""{"mountPath":"/ca","name":"ca"}""", container["volumeMounts"]!.ToJsonString());
        Assert.Contains("""{"configMap":{"name":"ca"},"name":"ca"}""", spec["volumes"]!.ToJsonString());
        Assert.Equal("1000680000 1654", $"{spec["securityContext"]!["runAsUser"]} {spec["securityContext"]!["fsGroup"]}");
        Assert.Equal("""{"allowPrivilegeEscalation":false,"capabilities":{"drop":["ALL"]},"readOnlyRootFilesystem":false}""",
            container["securityContext"]!.ToJsonString());
    }

    [Theory]
    [MemberData(nameof(Templates))]
    public async Task For_OpenShift_no_pod_names_a_user_or_a_group(string template) => Assert.Equal(
        """{"fsGroupChangePolicy":"OnRootMismatch","runAsNonRoot":true,"seccompProfile":{"type":"RuntimeDefault"}}""",
        (await RenderAsync(template, "openShift=true")).PodSpec["securityContext"]!.ToJsonString());

    [Fact]
    public async Task A_field_of_a_probe_can_be_changed_alone() => Assert.Equal(
        """{"httpGet":{"path":"/readyz","port":"metrics"},"periodSeconds":2,"timeoutSeconds":30}""",
        (await RenderAsync("statefulset", "readinessProbe.timeoutSeconds=30")).Container["readinessProbe"]!.ToJsonString());

    [Theory]
    [InlineData("true", """{"key":"client.key","name":"scraper"},"serverName":"etcd-client.""")]
    [InlineData("false", """{"password":{"key":"password","name":"scraper"}""")]
    public async Task With_the_secret_of_an_observer_members_are_scraped_only_at_their_client_port(string tls, string login)
    {
        PodManifest monitor =
            await RenderAsync("monitoring", $"monitoring.enabled=true,monitoring.observerSecret=scraper,tls.enabled={tls}");
        JsonNode endpoints = monitor.PodSpec["podMetricsEndpoints"]!;

        Assert.Equal("metrics etcd-backup", $"{endpoints[0]!["port"]} {endpoints[0]!["relabelings"]![0]!["regex"]}");
        Assert.Equal("client", $"{endpoints[1]!["port"]}");
        Assert.Contains(login, endpoints[1]!.ToJsonString());
    }

    /// <summary>"helm upgrade --reuse-values" passes only the values that the earlier chart had.</summary>
    [Theory]
    [MemberData(nameof(Templates))]
    public async Task Absent_values_give_the_default_pod(string template) => Assert.Equal(
        $"{(await RenderAsync(template, "")).Template}",
        $"{(await RenderAsync(template, "podSecurityContext=null,securityContext=null,openShift=null,service=null")).Template}");

    private static Task<PodManifest> RenderAsync(string template, string values) =>
        PodManifest.RenderAsync("", template, $"backup.enabled=true,rescue.enabled=true,initialize=true,{values}");
}
