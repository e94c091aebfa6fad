namespace Quorate.Admin.Plans;

/// <summary>
/// Recognizes the keys of a Kubernetes API server, which an undo or an import treats specially. Each such key is written in its
/// own revision, so that a watch that resumes after a revision misses none. Such keys are deleted only after all puts, so that no
/// object refers to a deleted owner.
/// </summary>
internal static class KubernetesKeys
{
    public const string Advice = "Before you write them, stop kube-controller-manager, "
        + "kube-scheduler and the operators of these objects on all hosts, and start them again afterwards. Otherwise they may "
        + "delete or replace objects that are not complete yet. The API servers can keep running.";

    /// <summary>
    /// Whether a step concerns a Kubernetes object, judging by the key prefix /registry or by the value. An API server with
    /// another --etcd-prefix can be recognized only by its values.
    /// </summary>
    public static bool Contain(PlanStep step) =>
        step.Key.Span.StartsWith("/registry/"u8) || IsStoredObject((step.Then ?? step.Now)!.Value.Span);

    /// <summary>
    /// Whether a value looks as if a Kubernetes API server had stored it. Built-in objects in protobuf and encrypted objects each
    /// begin with a fixed header. Custom resources are in JSON or CBOR. Unlike a manifest that an application keeps in etcd, they
    /// always have a creation time and a UID.
    /// </summary>
    private static bool IsStoredObject(ReadOnlySpan<byte> value) => value.StartsWith("k8s\0"u8) || value.StartsWith("k8s:enc:"u8)
        || (value is [(byte)'{', ..] or [0xd9, 0xd9, 0xf7, ..]
            && value.IndexOf("apiVersion"u8) >= 0 && value.IndexOf("creationTimestamp"u8) >= 0 && value.IndexOf("uid"u8) >= 0);
}
