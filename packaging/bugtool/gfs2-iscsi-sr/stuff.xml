<!-- Nothing here may print a secret, so no configuration of corosync, dlm or open-iscsi is collected. -->
<collect>
<command label="gfs2-sr-diagnostics">/usr/sbin/gfs2-sr diagnostics 2>&amp;1</command>
<command label="gfs2-sr-pool">/usr/sbin/gfs2-sr diagnostics --pool 2>&amp;1</command>
<command label="gfs2-sr">/usr/sbin/gfs2-sr 2>&amp;1</command>
<command label="gfs2-sr-preflight">/usr/sbin/gfs2-sr preflight 2>&amp;1</command>
</collect>
